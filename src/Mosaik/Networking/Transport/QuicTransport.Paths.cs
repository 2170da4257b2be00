using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Transport.Relay;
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
    private IReadOnlyList<IPEndPoint> _outside = [];

    /// <summary>Where a peer may be by now, for connections that look for a better path.</summary>
    internal Func<PeerId, IReadOnlyList<TransportAddress>> KnownAddresses { get; set; } = static _ => [];

    /// <summary>Called when a connection with a peer goes on at another address. On any thread; quick, must not throw.</summary>
    internal Action<PeerId, TransportAddress>? Moved { get; set; }

    /// <summary>Called when this machine may be on another network. On any thread; quick, must not throw.</summary>
    internal Action? NetworkChanged { get; set; }

    /// <summary>Asks relays where they see this node.</summary>
    /// <param name="stop">Ends the wait.</param>
    /// <returns>The answers: usually one address, and several where a router shows another one to each.</returns>
    internal async Task<IReadOnlyList<IPEndPoint>> AskRelaysAsync(CancellationToken stop)
    {
        if (_relays is null || _options.RelayOnly)
            return [];
        var answers = await Task.WhenAll(
            _relays.AddressServers.Select(s => s.IsQuic
                ? _addressProbe.AskByQuicAsync(_endpoint, s.Host, s.Port, Logger, stop)
                : _addressProbe.AskAsync(_endpoint, s.Host, s.Port, stop))).ConfigureAwait(false);
        return [.. answers.OfType<IPEndPoint>().Distinct()];
    }

    /// <summary>Routers show this node at these addresses, which peers behind a relay are told first.</summary>
    internal void SetOutsideAddresses(IReadOnlyList<IPEndPoint> outside)
    {
        Volatile.Write(ref _outside, outside);
        TellAddresses();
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
            _endpoint.SetDirectAddresses(
            [
                .. Volatile.Read(ref _outside),
                .. own.Where(e => !e.Address.IsIPv6LinkLocal && (isLoopbackOnly || !IPAddress.IsLoopback(e.Address)))
                    .OrderBy(static e => DialOrder.IsPrivate(e.Address)),
            ]);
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
        return (direct, relayed);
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

    /// <summary>What was out of reach before may be near by now.</summary>
    private void RestartKeepers()
    {
        PathKeeper[] keepers;
        lock (_lock)
            keepers = [.. _keepers];
        foreach (var keeper in keepers)
            keeper.Restart();
    }
}
