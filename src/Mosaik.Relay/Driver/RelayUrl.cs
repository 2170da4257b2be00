using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Mosaik.Relay.Driver;

/// <summary>Builds the URLs of a relay and its services.</summary>
internal static class RelayUrl
{
    public static Uri GetWebSocketUrl(Uri relay) => Create(relay, IsSecure(relay) ? Uri.UriSchemeWss : Uri.UriSchemeWs, "/relay");

    /// <summary>Returns the URL for latency probes, whose response has no body.</summary>
    public static Uri GetPingUrl(Uri relay) => Create(relay, IsSecure(relay) ? Uri.UriSchemeHttps : Uri.UriSchemeHttp, "/ping");

    /// <summary>Returns a relay's base URL, using the host name in its certificate if there is one.</summary>
    /// <param name="endPoint">The endpoint on which the relay listens.</param>
    /// <param name="isDualStack">Whether the IPv6 socket also accepts IPv4.</param>
    /// <param name="certificate">The relay's certificate; null for plain HTTP.</param>
    public static Uri Create(IPEndPoint endPoint, bool isDualStack, RelayCertificate? certificate)
    {
        var isWildcard = endPoint.Address.Equals(IPAddress.Any) || endPoint.Address.Equals(IPAddress.IPv6Any);
        var address = isWildcard ? PickLocalAddress(endPoint.AddressFamily, isDualStack) : endPoint.Address;
        var scheme = certificate is null ? Uri.UriSchemeHttp : Uri.UriSchemeHttps;
        return new UriBuilder(scheme, certificate?.HostName ?? address.ToString(), endPoint.Port).Uri;
    }

    /// <summary>Picks a local address that other hosts can probably reach, preferring IPv4.</summary>
    private static IPAddress PickLocalAddress(AddressFamily family, bool isDualStack) =>
        NetworkInterface.GetAllNetworkInterfaces()
            .Where(static i => i is { OperationalStatus: OperationalStatus.Up, NetworkInterfaceType: not NetworkInterfaceType.Loopback })
            .SelectMany(static i => i.GetIPProperties().UnicastAddresses)
            .Select(static a => a.Address)
            .Where(a => !a.IsIPv6LinkLocal && (isDualStack || a.AddressFamily == family))
            .OrderBy(static a => a.AddressFamily != AddressFamily.InterNetwork)
            .FirstOrDefault(family == AddressFamily.InterNetwork || isDualStack ? IPAddress.Loopback : IPAddress.IPv6Loopback);

    private static bool IsSecure(Uri relay) => relay.Scheme != Uri.UriSchemeHttp && relay.Scheme != Uri.UriSchemeWs;

    /// <summary>
    /// Replaces the scheme and path. Also removes a trailing dot from the host name, because such a name is valid in DNS but does not match
    /// a certificate.
    /// </summary>
    private static Uri Create(Uri relay, string scheme, string path) =>
        new UriBuilder(scheme, relay.IdnHost.TrimEnd('.'), relay.IsDefaultPort ? -1 : relay.Port, path).Uri;
}
