using System.Net;

namespace Mosaik.ServiceDiscovery.Protocol;

/// <summary>
/// The location of a server as seen from this host. Only the client's node knows which of the server's addresses it can reach.
/// </summary>
/// <param name="Addresses">The addresses of the server's node, starting with the address in use.</param>
/// <param name="IsSameHost">Whether the server runs on this host.</param>
internal sealed record ServerLocation(IReadOnlyList<IPAddress> Addresses, bool IsSameHost)
{
    /// <summary>Converts an announced URL to a URL that this client can call. Returns null if there is none.</summary>
    public Uri? Resolve(Uri url)
    {
        if (url.IsLoopback)
            return IsSameHost ? url : null; // on another host, loopback would reach a different server
        if (!IPAddress.TryParse(url.DnsSafeHost, out var bindAddress) || !(bindAddress.Equals(IPAddress.Any) || bindAddress.Equals(IPAddress.IPv6Any)))
            return url;

        // The server listens on a wildcard address, so substitute an address of its node: any address for [::], and IPv4 for 0.0.0.0.
        return Addresses.FirstOrDefault(address => bindAddress.Equals(IPAddress.IPv6Any) || address.AddressFamily == bindAddress.AddressFamily) is { } reachableAddress
            ? new UriBuilder(url) { Host = reachableAddress.ToString() }.Uri
            : null;
    }
}
