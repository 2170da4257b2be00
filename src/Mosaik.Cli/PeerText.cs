using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli;

/// <summary>A node's own address as others give it to <c>--peer</c>: <c>ID@IP:PORT</c>, and its relay if it has one.</summary>
internal static class PeerText
{
    /// <summary>One address is enough to paste; IPv4 first, because it needs no brackets.</summary>
    public static string Of(EndpointAddress address)
    {
        string[] ways = [.. address.EndPoints.OrderBy(e => e.AddressFamily).Take(1).Select(static e => e.ToString()), .. address.Relays];
        return ways.Length == 0 ? address.Id.ToString() : ForeignText.LineOf($"{address.Id}@{string.Join(',', ways)}");
    }
}
