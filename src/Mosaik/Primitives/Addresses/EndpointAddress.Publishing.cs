using System.Net;
using System.Net.Sockets;

namespace Mosaik.Primitives;

// Selects the addresses that a node advertises to its peers.
public sealed partial class EndpointAddress
{
    internal const int MaxPublishedEndPoints = 16;

    /// <summary>
    /// Selects the first canonical relay and up to 16 UDP addresses, public ones first. It drops IPv6 link-local, unspecified, duplicate
    /// and custom addresses, and those with port 0. Loopback addresses are kept only if <paramref name="keepLoopback"/> is set or no other
    /// UDP address remains.
    /// </summary>
    internal static EndpointAddress CreatePublishable(PeerId id, IEnumerable<TransportAddress> candidates, bool keepLoopback)
    {
        TransportAddress? relay = null;
        var usableAddresses = new List<TransportAddress.Ip>();
        foreach (var candidate in candidates)
        {
            if (candidate is TransportAddress.Relay { Url: var url } && relay is null && RelayUrl.IsCanonical(url))
                relay = candidate;
            else if (candidate is TransportAddress.Ip ip && Sanitize(ip) is { } sanitizedAddress)
                usableAddresses.Add(sanitizedAddress);
        }
        if (!keepLoopback && usableAddresses.Exists(static a => !IPAddress.IsLoopback(a.Address)))
            usableAddresses.RemoveAll(static a => IPAddress.IsLoopback(a.Address));
        var selectedAddresses = SelectAddresses([.. usableAddresses.Distinct()]);
        return new EndpointAddress(id, relay is null ? selectedAddresses : selectedAddresses.Append(relay));
    }

    /// <summary>Whether an address is unreachable from the internet: RFC 1918, RFC 6598, link-local, unique local or loopback.</summary>
    internal static bool IsPrivate(IPAddress address)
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

    /// <summary>
    /// Selects the addresses to publish. Public and private addresses are each guaranteed half of the limit, because a peer on the same LAN
    /// may be able to reach only a private address.
    /// </summary>
    private static IEnumerable<TransportAddress> SelectAddresses(TransportAddress.Ip[] addresses)
    {
        TransportAddress.Ip[] publicAddresses = [.. addresses.Where(static a => !IsPrivate(a.Address))];
        TransportAddress.Ip[] privateAddresses = [.. addresses.Where(static a => IsPrivate(a.Address))];
        const int half = MaxPublishedEndPoints / 2;
        var guaranteed = publicAddresses.Take(half).Concat(privateAddresses.Take(half));
        return guaranteed.Concat(publicAddresses.Skip(half)).Concat(privateAddresses.Skip(half)).Take(MaxPublishedEndPoints);
    }

    private static TransportAddress.Ip? Sanitize(TransportAddress.Ip ip)
    {
        var address = ip.Address.IsIPv4MappedToIPv6 ? ip.Address.MapToIPv4() : ip.Address;
        if (ip.Port == 0 || address.IsIPv6LinkLocal || address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any))
            return null;
        return new TransportAddress.Ip(RemoveScopeId(address), ip.Port);
    }
}
