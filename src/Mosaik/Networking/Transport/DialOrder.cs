using System.Net;
using System.Net.Sockets;

namespace Mosaik.Networking.Transport;

/// <summary>
/// Orders a peer's addresses for connection attempts: private addresses on a local subnet, public IPv6, public IPv4, and then other private
/// addresses. The sort is stable.
/// </summary>
internal static class DialOrder
{
    /// <summary>Sorts the candidates, omitting address families that this node cannot reach.</summary>
    /// <param name="candidates">The peer's addresses in order of preference.</param>
    /// <param name="local">The node's own addresses with their prefix lengths.</param>
    /// <param name="hasIpv4">Whether this node has a socket that can send to IPv4 addresses.</param>
    /// <param name="hasIpv6">Whether this node has a socket that can send to IPv6 addresses.</param>
    public static IPEndPoint[] Sort(
        IEnumerable<IPEndPoint> candidates,
        IReadOnlyList<(IPAddress Address, int PrefixLength)> local,
        bool hasIpv4,
        bool hasIpv6) =>
        [.. candidates
            .Select(static e => e.Address.IsIPv4MappedToIPv6 ? new IPEndPoint(e.Address.MapToIPv4(), e.Port) : e)
            .Where(e => e.AddressFamily == AddressFamily.InterNetwork ? hasIpv4 : hasIpv6)
            .Distinct()
            .OrderBy(e => Rank(e.Address, local))];

    /// <summary>Returns whether the address is not publicly routable.</summary>
    public static bool IsPrivate(IPAddress address)
    {
        if (IPAddress.IsLoopback(address) || address.IsIPv6LinkLocal || address.IsIPv6UniqueLocal)
            return true;
        if (address.AddressFamily != AddressFamily.InterNetwork)
            return false;
        Span<byte> o = stackalloc byte[4];
        address.TryWriteBytes(o, out _);
        return o[0] == 10
            || (o[0] == 172 && o[1] is >= 16 and < 32)
            || (o[0] == 192 && o[1] == 168)
            || (o[0] == 169 && o[1] == 254)
            || (o[0] == 100 && o[1] is >= 64 and < 128);
    }

    private static int Rank(IPAddress address, IReadOnlyList<(IPAddress Address, int PrefixLength)> local)
    {
        if (!IsPrivate(address))
            return address.AddressFamily == AddressFamily.InterNetworkV6 ? 1 : 2;
        if (IPAddress.IsLoopback(address))
            return 0; // a peer publishes loopback only if it has no other address, so it is on this host
        foreach (var (localAddress, prefixLength) in local)
        {
            if (SharesPrefix(address, localAddress, prefixLength))
                return 0;
        }

        return 3;
    }

    private static bool SharesPrefix(IPAddress x, IPAddress y, int bits)
    {
        Span<byte> a = stackalloc byte[16], b = stackalloc byte[16];
        if (!x.TryWriteBytes(a, out var length) || !y.TryWriteBytes(b, out var other) || length != other)
            return false;
        bits = Math.Min(bits, 8 * length);
        var wholeBytes = bits / 8;
        if (!a[..wholeBytes].SequenceEqual(b[..wholeBytes]))
            return false;
        var remainingBits = bits % 8;
        return remainingBits == 0 || (a[wholeBytes] ^ b[wholeBytes]) >> (8 - remainingBits) == 0;
    }
}
