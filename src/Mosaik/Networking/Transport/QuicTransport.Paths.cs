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

/// <content>Path discovery and connection migration.</content>
public sealed partial class QuicTransport
{
    private readonly HashSet<PathMigrator> _migrators = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskSet _migrationTasks;
    private readonly AddressProbe _addressProbe;
    private readonly Lock _advertiseLock = new();
    private readonly NatTraverser? _traversal;     // null unless the node has both relays and a UDP socket
    private IReadOnlyList<IPEndPoint>? _advertised;

    /// <summary>Returns a peer's currently known addresses, as candidates for path migration.</summary>
    internal Func<PeerId, IReadOnlyList<TransportAddress>> KnownAddresses { get; set; } = static _ => [];

    /// <summary>Called on any thread when a connection migrates to another address. Must not block or throw.</summary>
    internal Action<PeerId, TransportAddress>? PathMigrated { get; set; }

    /// <summary>Returns the directly connected peers, which can report this node's observed address.</summary>
    internal Func<IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)>> DirectPeers { get; set; } = static () => [];

    /// <summary>
    /// The transport used to query <see cref="DirectPeers"/>. It is the wrapper that verifies the network key if the node has a key, and
    /// otherwise this instance.
    /// </summary>
    internal ITransport AuthenticatedTransport
    {
        get => field ?? this;
        set;
    }

    /// <summary>Returns whether the node has admitted a connection with a peer. Port guessing is limited to such peers.</summary>
    internal Func<PeerId, bool> IsAdmitted { get; set; } = static _ => true;

    /// <summary>This node's external (NAT) addresses. <see cref="LocalAddressesChanged"/> is raised when they change.</summary>
    internal IReadOnlyList<IPEndPoint> ExternalAddresses => _traversal?.Addresses ?? [];

    /// <summary>Queries the relays for this node's observed address.</summary>
    /// <param name="stop">Cancels the queries.</param>
    /// <returns>One address for each relay that responded.</returns>
    internal async Task<IReadOnlyList<IPEndPoint>> QueryRelaysAsync(CancellationToken stop)
    {
        if (_relays is null || _options.RelayOnly)
            return [];
        var answers = await Task.WhenAll(
            _relays.AddressServers.Select(s => s.IsQuic
                ? _addressProbe.QueryQuicAsync(_endpoint, s.Host, s.Port, Logger, stop)
                : _addressProbe.QueryStunAsync(_endpoint, s.Host, s.Port, stop))).ConfigureAwait(false);
        return [.. answers.OfType<IPEndPoint>()];
    }

    private void OnExternalAddressesChanged()
    {
        AdvertiseAddresses();
        LocalAddressesChanged?.Invoke(this, EventArgs.Empty);
    }

    private void OnForeignDatagram(IPEndPoint from, ReadOnlyMemory<byte> datagram)
    {
        _addressProbe.OnReceived(from, datagram);
        _traversal?.Guesser?.OnReceived(from, datagram.Span);
    }

    /// <summary>
    /// Passes this node's direct addresses to the QUIC endpoint. Calls are serialized, so that the newest list is applied last.
    /// </summary>
    private void AdvertiseAddresses()
    {
        if (_relays is null)
            return;
        lock (_advertiseLock)
        {
            var local = LocalAddresses;
            var isLoopbackOnly = local.All(static e => IPAddress.IsLoopback(e.Address));
            IPEndPoint[] all =
            [
                .. ExternalAddresses,
                .. local.Where(e => !e.Address.IsIPv6LinkLocal && (isLoopbackOnly || !IPAddress.IsLoopback(e.Address)))
                    .OrderBy(static e => DialOrder.IsPrivate(e.Address)),
            ];
            // Do not set an unchanged list again, because that would restart path probing on relayed connections.
            if (_advertised is null || !all.SequenceEqual(_advertised))
                _endpoint.SetDirectAddresses(_advertised = all);
        }
    }

    private ILogger Logger => LoggerOf(_options);

    private static ILogger LoggerOf(TransportOptions options) =>
        (ILogger?)options.LoggerFactory?.CreateLogger("Mosaik.Networking") ?? NullLogger.Instance;

    private (IReadOnlyList<IPEndPoint> Direct, IReadOnlyList<IPEndPoint> Relayed) GetPathsTo(
        PeerId peer, IReadOnlyList<TransportAddress> addresses)
    {
        IReadOnlyList<(IPAddress, int)> networks;
        lock (_lock)
            networks = _networks;
        var hasIpv6 = LocalEndPoints.Any(static e => e.AddressFamily == AddressFamily.InterNetworkV6);
        var hasIpv4 = LocalEndPoints.Any(static e => e.AddressFamily == AddressFamily.InterNetwork)
            || LocalEndPoints.Any(static e => e.Address.Equals(IPAddress.IPv6Any));
        var direct = DialOrder.Sort(
            addresses.OfType<TransportAddress.Ip>().Take(MaxAttempts).Select(static a => a.ToEndPoint()),
            networks,
            hasIpv4,
            hasIpv6);
        var relayed = _relays?.PathsTo(peer, addresses.OfType<TransportAddress.Relay>().Select(static a => a.Url)) ?? [];
        return (_traversal?.Guesser?.PathTo(peer) is { } guessed ? [guessed, .. direct.Except([guessed])] : direct, relayed);
    }

    /// <summary>Starts migrating a connection to the best available path, for as long as it is open.</summary>
    private void StartMigrator(QuicConnection connection, PeerId peer, IReadOnlyList<TransportAddress> addresses)
    {
        // With TLS key logging, each connection has a dedicated socket that supports either relays or direct addresses, but not both.
        if (_options.AllowKeyLogFromEnvironment && Environment.GetEnvironmentVariable("SSLKEYLOGFILE") is { Length: > 0 })
            return;
        var migrator = new PathMigrator(
            connection, peer, () => GetPathsTo(peer, [.. KnownAddresses(peer).Union(addresses)]), _options, Logger)
        {
            Migrated = () => PathMigrated?.Invoke(peer, QuicTransportConnection.AddressOf(connection.RemoteEndPoint)),
            StillRelayed = _traversal?.Guesser is { } guesser ? guesser.OnStillRelayed : null,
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
