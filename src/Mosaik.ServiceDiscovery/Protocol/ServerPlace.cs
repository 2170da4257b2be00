using System.Net;

namespace Mosaik.ServiceDiscovery.Protocol;

/// <summary>Where a server is for this machine. It cannot know at which of its addresses each client reaches it, but the client's node does.</summary>
/// <param name="Addresses">Those of its node, the one that was reached first.</param>
/// <param name="IsHere">Whether it runs on this machine.</param>
internal sealed record ServerPlace(IReadOnlyList<IPAddress> Addresses, bool IsHere)
{
    /// <summary>What a client is to call for a URL that the server has announced; null = it cannot.</summary>
    public Uri? Locate(Uri url)
    {
        if (url.IsLoopback)
            return IsHere ? url : null; // elsewhere it is another server
        if (!IPAddress.TryParse(url.DnsSafeHost, out var bound) || !(bound.Equals(IPAddress.Any) || bound.Equals(IPAddress.IPv6Any)))
            return url;
        return Addresses.FirstOrDefault(address => bound.Equals(IPAddress.IPv6Any) || address.AddressFamily == bound.AddressFamily) is { } found
            ? new UriBuilder(url) { Host = found.ToString() }.Uri
            : null;
    }
}
