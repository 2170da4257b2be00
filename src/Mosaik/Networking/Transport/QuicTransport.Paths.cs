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
    private readonly HashSet<PathKeeper> _keepers = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskSet _keeping;
    private readonly AddressProbe _addressProbe;
    private readonly Lock _telling = new();
    private readonly Traversal? _traversal;     // null unless the node has both relays and a UDP socket
    private IReadOnlyList<IPEndPoint>? _told;

    /// <summary>Returns a peer's currently known addresses, as candidates for path migration.</summary>
    internal Func<PeerId, IReadOnlyList<TransportAddress>> KnownAddresses { get; set; } = static _ => [];

    /// <summary>Called on any thread when a connection migrates to another address. Must not block or throw.</summary>
    internal Action<PeerId, TransportAddress>? Moved { get; set; }

    /// <summary>Returns the directly connected peers, which can report this node's observed address.</summary>
    internal Func<IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)>> DirectPeers { get; set; } = static () => [];

    /// <summary>The transport used to query <see cref="DirectPeers"/>: this instance, or the node's network key wrapper around it.</summary>
    internal ITransport Guarded
    {
        get => field ?? this;
        set;
    }

    /// <summary>Returns whether the node has admitted a connection with a peer. Port guessing is limited to such peers.</summary>
    internal Func<PeerId, bool> IsAdmitted { get; set; } = static _ => true;

    /// <summary>This node's external (NAT) addresses. <see cref="LocalAddressesChanged"/> is raised when they change.</summary>
    internal IReadOnlyList<IPEndPoint> OutsideAddresses => _traversal?.Addresses ?? [];

    /// <summary>Queries the relays for this node's observed address.</summary>
    /// <param name="stop">Cancels the queries.</param>
    /// <returns>One address for each relay that responded.</returns>
    internal async Task<IReadOnlyList<IPEndPoint>> AskRelaysAsync(CancellationToken stop)
    {
        if (_relays is null || _options.RelayOnly)
            return [];
        var answers = await Task.WhenAll(
            _relays.AddressServers.Select(s => s.IsQuic
                ? _addressProbe.AskByQuicAsync(_endpoint, s.Host, s.Port, Logger, stop)
                : _addressProbe.AskAsync(_endpoint, s.Host, s.Port, stop))).ConfigureAwait(false);
        return [.. answers.OfType<IPEndPoint>()];
    }

    private void OnOutsideChanged()
    {
        TellAddresses();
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
    private void TellAddresses()
    {
        if (_relays is null)
            return;
        lock (_telling)
        {
            var own = LocalAddresses;
            var isLoopbackOnly = own.All(static e => IPAddress.IsLoopback(e.Address));
            IPEndPoint[] all =
            [
                .. OutsideAddresses,
                .. own.Where(e => !e.Address.IsIPv6LinkLocal && (isLoopbackOnly || !IPAddress.IsLoopback(e.Address)))
                    .OrderBy(static e => DialOrder.IsPrivate(e.Address)),
            ];
            // Skip an unchanged list, which would make relayed connections probe again.
            if (_told is null || !all.SequenceEqual(_told))
                _endpoint.SetDirectAddresses(_told = all);
        }
    }

    private ILogger Logger => LoggerOf(_options);

    private static ILogger LoggerOf(TransportOptions options) =>
        (ILogger?)options.LoggerFactory?.CreateLogger("Mosaik.Networking") ?? NullLogger.Instance;

    private (IReadOnlyList<IPEndPoint> Direct, IReadOnlyList<IPEndPoint> Relayed) WaysTo(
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
        return (_traversal?.Guesser?.WayTo(peer) is { } guessed ? [guessed, .. direct.Except([guessed])] : direct, relayed);
    }

    /// <summary>Starts migrating a connection to the best available path, for as long as it is open.</summary>
    private void Keep(QuicConnection connection, PeerId peer, IReadOnlyList<TransportAddress> addresses)
    {
        // With TLS key logging, each connection has a dedicated socket that supports either relays or direct addresses, but not both.
        if (_options.AllowKeyLogFromEnvironment && Environment.GetEnvironmentVariable("SSLKEYLOGFILE") is { Length: > 0 })
            return;
        var keeper = new PathKeeper(
            connection, peer, () => WaysTo(peer, [.. KnownAddresses(peer).Union(addresses)]), _options, Logger)
        {
            Moved = () => Moved?.Invoke(peer, QuicTransportConnection.AddressOf(connection.RemoteEndPoint)),
            StillRelayed = _traversal?.Guesser is { } guesser ? guesser.OnStillRelayed : null,
        };
        lock (_lock)
            _keepers.Add(keeper);
        _keeping.Start(async () =>
        {
            await keeper.RunAsync(_stop.Token).ConfigureAwait(false);
            lock (_lock)
                _keepers.Remove(keeper);
        });
    }

    /// <summary>Restarts the path search for one peer, or for all if null, because an unreachable address may have become reachable.</summary>
    private void RestartKeepers(PeerId? peer)
    {
        PathKeeper[] keepers;
        lock (_lock)
            keepers = [.. _keepers.Where(keeper => peer is null || keeper.Peer == peer)];
        foreach (var keeper in keepers)
            keeper.Restart();
    }
}
