using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Cli;

/// <summary>Formats a node's address for use with <c>--peer</c>: <c>ID@IP:PORT</c>, followed by its relay if it has one.</summary>
internal static class PeerText
{
    /// <summary>Includes only one IP address, preferably IPv4 because it needs no brackets.</summary>
    public static string Format(EndpointAddress address)
    {
        string[] addresses = [.. address.EndPoints.OrderBy(e => e.AddressFamily).Take(1).Select(static e => e.ToString()), .. address.Relays];
        return addresses.Length == 0 ? address.Id.ToString() : UntrustedText.SanitizeLine($"{address.Id}@{string.Join(',', addresses)}");
    }
}
