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

/// <content>The ways to a peer, and connections that change from one to another.</content>
public sealed partial class QuicTransport
{
    private readonly HashSet<PathKeeper> _keepers = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly TaskSet _keeping;
    private readonly AddressProbe _addressProbe;
    private readonly Lock _telling = new();
    private readonly Traversal? _traversal;     // of a node with relays and a port
    private IReadOnlyList<IPEndPoint>? _told;

    /// <summary>Where a peer may be by now, for connections that look for a better path.</summary>
    internal Func<PeerId, IReadOnlyList<TransportAddress>> KnownAddresses { get; set; } = static _ => [];

    /// <summary>Called when a connection with a peer goes on at another address. On any thread; quick, must not throw.</summary>
    internal Action<PeerId, TransportAddress>? Moved { get; set; }

    /// <summary>Peers with a direct connection, and where they are: they can tell where they see this node.</summary>
    internal Func<IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)>> DirectPeers { get; set; } = static () => [];

    /// <summary>By which these are dialled: this transport, or what the node has put around it.</summary>
    internal ITransport Guarded
    {
        get => field ?? this;
        set;
    }

    /// <summary>Whether the node has let a connection of this peer in. With no other one it guesses ports.</summary>
    internal Func<PeerId, bool> IsAdmitted { get; set; } = static _ => true;

    /// <summary>Where others may reach this node through its router; <see cref="LocalAddressesChanged"/> tells of a change.</summary>
    internal IReadOnlyList<IPEndPoint> OutsideAddresses => _traversal?.Addresses ?? [];

    /// <summary>Asks relays where they see this node.</summary>
    /// <param name="stop">Ends the wait.</param>
    /// <returns>The answer of each that has given one.</returns>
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

    /// <summary>One at a time, so that the newest list is told last.</summary>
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
            // Relayed connections would take the same list for news, and probe again.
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

    /// <summary>Has a connection follow the best path from now on.</summary>
    private void Keep(QuicConnection connection, PeerId peer, IReadOnlyList<TransportAddress> addresses)
    {
        // While secrets are logged each connection has a socket of its own, which knows either relays or real addresses.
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

    /// <summary>What was out of reach before may be near by now: one peer, or (null) all.</summary>
    private void RestartKeepers(PeerId? peer)
    {
        PathKeeper[] keepers;
        lock (_lock)
            keepers = [.. _keepers.Where(keeper => peer is null || keeper.Peer == peer)];
        foreach (var keeper in keepers)
            keeper.Restart();
    }
}
