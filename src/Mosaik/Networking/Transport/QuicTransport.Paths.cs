using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Networking.Transport.Routers;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport;

/// <content>
/// Finds the paths to a peer (direct UDP addresses and relays), and advertises this node's direct addresses. Each outbound connection gets
/// a <see cref="PathMigrator"/>, which moves the connection from a relay to a direct path, or away from a dead path. If a connection stays
/// relayed, the <see cref="PortGuesser"/> searches for an open port on a symmetric NAT.
/// </content>
public sealed partial class QuicTransport
{
    private readonly HashSet<PathMigrator> _migrators = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskSet _migrationTasks;
    private readonly AddressProbe _addressProbe;
    private readonly Lock _advertiseLock = new();
    private readonly NatTraverser? _natTraverser;     // null unless the node has both relays and a UDP socket
    private IReadOnlyList<IPEndPoint>? _advertisedAddresses;

    /// <summary>Returns a peer's currently known addresses, as candidates for path migration.</summary>
    internal Func<PeerId, IReadOnlyList<TransportAddress>> KnownAddressProvider { get; set; } = static _ => [];

    /// <summary>Called on any thread when a connection migrates to another address. Must not block or throw.</summary>
    internal Action<PeerId, TransportAddress>? PathMigrated { get; set; }

    /// <summary>Returns the directly connected peers, which can report this node's address as seen from outside its NAT.</summary>
    internal Func<IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)>> DirectPeerProvider { get; set; } = static () => [];

    /// <summary>
    /// The transport used to query the peers that <see cref="DirectPeerProvider"/> returns. It is the wrapper that verifies the network key
    /// if the node has a key, and otherwise this instance.
    /// </summary>
    internal ITransport AuthenticatedTransport
    {
        get => field ?? this;
        set;
    }

    /// <summary>
    /// Returns whether the node has admitted a connection with a peer. Port guessing (NAT traversal) is limited to such peers.
    /// </summary>
    internal Func<PeerId, bool> IsAdmitted { get; set; } = static _ => true;

    /// <summary>This node's external (NAT) addresses. <see cref="LocalAddressesChanged"/> is raised when they change.</summary>
    internal IReadOnlyList<IPEndPoint> ExternalAddresses => _natTraverser?.Addresses ?? [];

    /// <summary>Asks the relays for this node's observed address, which is the source address that they see after NAT.</summary>
    /// <param name="cancellationToken">Cancels the queries.</param>
    /// <returns>One address for each relay that responded.</returns>
    internal async Task<IReadOnlyList<IPEndPoint>> QueryRelaysAsync(CancellationToken cancellationToken)
    {
        if (_relays is null || _options.RelayOnly)
            return [];
        var responses = await Task.WhenAll(
            _relays.AddressServers.Select(s => s.IsQuic
                ? _addressProbe.QueryQuicAsync(_endpoint, s.Host, s.Port, Logger, cancellationToken)
                : _addressProbe.QueryStunAsync(_endpoint, s.Host, s.Port, cancellationToken))).ConfigureAwait(false);
        return [.. responses.OfType<IPEndPoint>()];
    }

    private void OnExternalAddressesChanged()
    {
        AdvertiseAddresses();
        LocalAddressesChanged?.Invoke(this, EventArgs.Empty);
    }

    private void OnNonQuicDatagram(IPEndPoint sender, ReadOnlyMemory<byte> datagram)
    {
        _addressProbe.OnReceived(sender, datagram);
        _natTraverser?.Guesser?.OnReceived(sender, datagram.Span);
    }

    /// <summary>
    /// Passes this node's direct addresses to the QUIC endpoint, public ones first. Peers use them to move a relayed connection to a direct
    /// path. Calls are serialized, so that the newest list is applied last.
    /// </summary>
    private void AdvertiseAddresses()
    {
        if (_relays is null)
            return;
        lock (_advertiseLock)
        {
            var localAddresses = LocalAddresses;
            var isLoopbackOnly = localAddresses.All(static e => IPAddress.IsLoopback(e.Address));
            IPEndPoint[] directAddresses =
            [
                .. ExternalAddresses,
                .. localAddresses.Where(e => !e.Address.IsIPv6LinkLocal && (isLoopbackOnly || !IPAddress.IsLoopback(e.Address)))
                    .OrderBy(static e => EndpointAddress.IsPrivate(e.Address)),
            ];
            // Do not set an unchanged list again, because that would restart path probing on relayed connections.
            if (_advertisedAddresses is not null && directAddresses.SequenceEqual(_advertisedAddresses))
                return;
            _advertisedAddresses = directAddresses;
            _endpoint.SetDirectAddresses(_advertisedAddresses);
        }
    }

    private ILogger Logger => CreateLogger(_options);

    private static ILogger CreateLogger(TransportOptions options) =>
        (ILogger?)options.LoggerFactory?.CreateLogger("Mosaik.Networking") ?? NullLogger.Instance;

    private (IReadOnlyList<IPEndPoint> Direct, IReadOnlyList<IPEndPoint> Relayed) GetPathsTo(
        PeerId peer, IReadOnlyList<TransportAddress> addresses)
    {
        IReadOnlyList<(IPAddress, int)> localSubnets;
        lock (_lock)
            localSubnets = _localSubnets;
        var hasIpv6 = LocalEndPoints.Any(static e => e.AddressFamily == AddressFamily.InterNetworkV6);
        var hasIpv4 = LocalEndPoints.Any(static e => e.AddressFamily == AddressFamily.InterNetwork)
            || LocalEndPoints.Any(static e => e.Address.Equals(IPAddress.IPv6Any));
        var udpAddresses = addresses.OfType<TransportAddress.Ip>().Take(MaxDirectAddresses).Select(static a => a.ToEndPoint());
        var direct = DialOrder.Sort(udpAddresses, localSubnets, hasIpv4, hasIpv6);
        var relayed = _relays?.GetPaths(peer, addresses.OfType<TransportAddress.Relay>().Select(static a => a.Url)) ?? [];
        return (_natTraverser?.Guesser?.GetPath(peer) is { } guessedPath ? [guessedPath, .. direct.Except([guessedPath])] : direct, relayed);
    }

    /// <summary>Starts migrating a connection to the best available path, for as long as it is open.</summary>
    private void StartMigrator(QuicConnection connection, PeerId peer, IReadOnlyList<TransportAddress> addresses)
    {
        // With TLS key logging, each connection has a dedicated socket that supports either relays or direct addresses, but not both.
        if (_options.AllowKeyLogFromEnvironment && Environment.GetEnvironmentVariable("SSLKEYLOGFILE") is { Length: > 0 })
            return;
        var migrator = new PathMigrator(
            connection, peer, () => GetPathsTo(peer, [.. KnownAddressProvider(peer).Union(addresses)]), _options, Logger)
        {
            Migrated = () => PathMigrated?.Invoke(peer, QuicTransportConnection.ToTransportAddress(connection.RemoteEndPoint)),
            StillRelayed = _natTraverser?.Guesser is { } guesser ? guesser.OnStillRelayed : null,
        };
        lock (_lock)
            _migrators.Add(migrator);
        _migrationTasks.Start(async () =>
        {
            await migrator.RunAsync(_stop.Token).ConfigureAwait(false);
            lock (_lock)
                _migrators.Remove(migrator);
        });
    }

    /// <summary>
    /// Restarts the path search, because an unreachable address may have become reachable. A null <paramref name="peer"/> restarts the
    /// search for all peers.
    /// </summary>
    private void RestartMigrators(PeerId? peer)
    {
        PathMigrator[] migrators;
        lock (_lock)
            migrators = [.. _migrators.Where(migrator => peer is null || migrator.Peer == peer)];
        foreach (var migrator in migrators)
            migrator.Restart();
    }
}
