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
    /// <param name="localNetworks">The node's own addresses with their prefix lengths.</param>
    /// <param name="hasIpv4">Whether this node has a socket that can send to IPv4 addresses.</param>
    /// <param name="hasIpv6">Whether this node has a socket that can send to IPv6 addresses.</param>
    public static IPEndPoint[] Sort(
        IEnumerable<IPEndPoint> candidates,
        IReadOnlyList<(IPAddress Address, int PrefixLength)> localNetworks,
        bool hasIpv4,
        bool hasIpv6) =>
        [.. candidates
            .Select(static e => e.Address.IsIPv4MappedToIPv6 ? new IPEndPoint(e.Address.MapToIPv4(), e.Port) : e)
            .Where(e => e.AddressFamily == AddressFamily.InterNetwork ? hasIpv4 : hasIpv6)
            .Distinct()
            .OrderBy(e => GetRank(e.Address, localNetworks))];

    /// <summary>Returns whether the address is not publicly routable.</summary>
    public static bool IsPrivate(IPAddress address)
    {
        if (IPAddress.IsLoopback(address) || address.IsIPv6LinkLocal || address.IsIPv6UniqueLocal)
            return true;
        if (address.AddressFamily != AddressFamily.InterNetwork)
            return false;
        Span<byte> octets = stackalloc byte[4];
        address.TryWriteBytes(octets, out _);
        return octets[0] == 10
            || (octets[0] == 172 && octets[1] is >= 16 and < 32)
            || (octets[0] == 192 && octets[1] == 168)
            || (octets[0] == 169 && octets[1] == 254)
            || (octets[0] == 100 && octets[1] is >= 64 and < 128);
    }

    private static int GetRank(IPAddress address, IReadOnlyList<(IPAddress Address, int PrefixLength)> localNetworks)
    {
        if (!IsPrivate(address))
            return address.AddressFamily == AddressFamily.InterNetworkV6 ? 1 : 2;
        if (IPAddress.IsLoopback(address))
            return 0; // a peer publishes loopback only if it has no other address, so it is on this host
        foreach (var (localAddress, prefixLength) in localNetworks)
        {
            if (SharesPrefix(address, localAddress, prefixLength))
                return 0;
        }

        return 3;
    }

    private static bool SharesPrefix(IPAddress x, IPAddress y, int prefixLength)
    {
        Span<byte> xBytes = stackalloc byte[16], yBytes = stackalloc byte[16];
        if (!x.TryWriteBytes(xBytes, out var length) || !y.TryWriteBytes(yBytes, out var otherLength) || length != otherLength)
            return false;
        prefixLength = Math.Min(prefixLength, 8 * length);
        var wholeBytes = prefixLength / 8;
        if (!xBytes[..wholeBytes].SequenceEqual(yBytes[..wholeBytes]))
            return false;
        var remainingBits = prefixLength % 8;
        return remainingBits == 0 || (xBytes[wholeBytes] ^ yBytes[wholeBytes]) >> (8 - remainingBits) == 0;
    }
}
