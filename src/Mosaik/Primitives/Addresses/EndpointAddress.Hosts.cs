using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using Mosaik.Waiting;

namespace Mosaik.Primitives;

/// <content>Parses and resolves addresses that contain host names: <c>ID@HOST:PORT,HOST:PORT</c>.</content>
public sealed partial class EndpointAddress
{
    /// <summary>
    /// Parses an address of the form <c>ID@HOST:PORT</c>, such as <c>3b6a…da29@bootstrap.example.org:4433</c>, and
    /// resolves its host names. IP addresses are used as they are. <c>NetworkOptions.Peers</c> accepts the same format,
    /// and keeps resolving the names while the node runs.
    /// </summary>
    /// <param name="text">The peer id and one or more comma-separated hosts.</param>
    /// <param name="cancellationToken">A token that cancels the name resolution.</param>
    /// <returns>The peer with all the IP addresses that its hosts currently resolve to.</returns>
    /// <exception cref="FormatException">The string is malformed. The message names the invalid part.</exception>
    /// <exception cref="HostNotFoundException">A host name does not resolve.</exception>
    public static async ValueTask<EndpointAddress> ResolveAsync(string text, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(text);
        if (!TryParseWithHosts(text, out var id, out var addresses, out var hosts, out var problem))
            throw new FormatException(problem);
        foreach (var host in hosts)
        {
            try
            {
                var resolvedAddresses = await Dns.GetHostAddressesAsync(host.Host, cancellationToken)
                    .WaitOrAbandonAsync(cancellationToken).ConfigureAwait(false);
                addresses.AddRange(resolvedAddresses.Select(address => new TransportAddress.Ip(address, host.Port)));
            }
            catch (SocketException error)
            {
                throw new HostNotFoundException(host.Host, error);
            }
        }

        return new EndpointAddress(id, addresses);
    }

    /// <summary>
    /// Checks whether a string has a format that <see cref="ResolveAsync"/> accepts, without resolving any names. Use
    /// it to validate configuration.
    /// </summary>
    /// <param name="text">The string.</param>
    /// <param name="problem">A human-readable description of the error, or null if the format is valid.</param>
    /// <returns>True if the format is valid.</returns>
    public static bool IsResolvable(string text, [NotNullWhen(false)] out string? problem)
    {
        ArgumentNullException.ThrowIfNull(text);
        return TryParseWithHosts(text, out _, out _, out _, out problem);
    }

    /// <summary>Parses a string into the addresses that need no DNS lookup and the hosts that do.</summary>
    internal static (EndpointAddress Known, IReadOnlyList<DnsEndPoint> Hosts) ParseWithHosts(string text) =>
        TryParseWithHosts(text, out var id, out var addresses, out var hosts, out var problem)
            ? (new EndpointAddress(id, addresses), hosts)
            : throw new FormatException(problem);

    private static bool TryParseWithHosts(
        string text,
        out PeerId id,
        out List<TransportAddress> addresses,
        out List<DnsEndPoint> hosts,
        [NotNullWhen(false)] out string? problem)
    {
        addresses = [];
        hosts = [];
        if (!TrySplitId(text, out id, out var parts, out problem))
            return false;
        foreach (var part in parts)
        {
            if (ParseTransportAddress(part) is { } address)
            {
                addresses.Add(address);
            }
            else if (TryParseHost(part) is { } host)
            {
                hosts.Add(host);
            }
            else
            {
                problem = $"'{SettingText.Visible(part)}' is not HOST:PORT";
                return false;
            }
        }

        return true;
    }

    internal static DnsEndPoint? TryParseHost(string text)
    {
        var colon = text.LastIndexOf(':');
        if (colon <= 0 || Uri.CheckHostName(text[..colon]) != UriHostNameType.Dns)
            return null;
        var hasPort = ushort.TryParse(text.AsSpan(colon + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port != 0;
        return hasPort ? new DnsEndPoint(text[..colon], port) : null;
    }
}
