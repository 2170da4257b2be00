using System.Net;
using System.Net.Sockets;
using Mosaik.Primitives;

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

    private static int GetRank(IPAddress address, IReadOnlyList<(IPAddress Address, int PrefixLength)> localNetworks)
    {
        if (!EndpointAddress.IsPrivate(address))
            return address.AddressFamily == AddressFamily.InterNetworkV6 ? 1 : 2;
        if (IPAddress.IsLoopback(address))
            return 0; // a peer publishes loopback only if it has no other address, so it is on this host
        return localNetworks.Any(network => IsInNetwork(address, network.Address, network.PrefixLength)) ? 0 : 3;
    }

    private static bool IsInNetwork(IPAddress address, IPAddress localAddress, int prefixLength) =>
        new IPNetwork(localAddress, Math.Min(prefixLength, localAddress.AddressFamily == AddressFamily.InterNetwork ? 32 : 128)).Contains(address);
}
