using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Relay;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>The relays of a node: where it can be reached, and the way to peers that are behind others.</summary>
/// <remarks>Thread-safe. One loop owns it: it measures the relays, and closes the connections that nobody uses.</remarks>
internal sealed class RelayPaths : IAsyncDisposable
{
    /// <summary>What a relay forwards at once: a frame has 65,536 bytes, and an id and three numbers are in it.</summary>
    private const int MaxBatch = 65_000;

    /// <summary>Relays of a peer that are tried: those it names.</summary>
    private const int MaxNamed = 3;

    /// <summary>Relays that are asked where this node is seen.</summary>
    private const int MaxAddressServers = 4;

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ShortestProbeInterval = TimeSpan.FromSeconds(1);
    private const double Jitter = 0.2;

    private readonly Lock _lock = new();
    private readonly TransportOptions _options;
    private readonly IRelayNetwork _network;
    private readonly IReadOnlyList<string> _urls;
    private readonly ILogger _logger;
    private readonly HomeRelays _homes;
    private readonly RelayPool _pool;
    private readonly Dictionary<string, RelayPing> _pings = new(StringComparer.Ordinal);
    private readonly CancellationTokenSource _stop = new();
    private readonly Signal _wake;
    private readonly long _epoch;
    private string? _home;
    private bool _mustProbe;
    private bool _isClosed;
    private Task _loop = Task.CompletedTask;

    /// <summary>Makes the relays of a node. Nothing is sent before <see cref="Start"/>.</summary>
    public RelayPaths(TransportOptions options, IRelayNetwork network, IReadOnlyList<string> urls, ILogger logger)
    {
        _options = options;
        _network = network;
        _urls = urls;
        _logger = logger;
        _homes = new HomeRelays(urls);
        _pool = new RelayPool(network, options.SecretKey, url => new Listener(this, url));
        _wake = new Signal(options.Scheduler, options.TimeProvider);
        _epoch = options.TimeProvider.GetTimestamp();
    }

    /// <summary>Where datagrams from relays go.</summary>
    public RelayInbox Inbox { get; } = new();

    /// <summary>The relay at which peers find this node now; null if there is none.</summary>
    public string? Home => Volatile.Read(ref _home);

    /// <summary>Called when <see cref="Home"/> has changed, on any thread. Quick; must not throw.</summary>
    public Action? HomeChanged { get; set; }

    /// <summary>Called when a connection to a relay stands, on any thread. Quick; must not throw.</summary>
    public Action? Connected { get; set; }

    /// <summary>
    /// Hosts and ports of relays that tell nodes where they are seen: those with STUN. If there is none, the node's own by QUIC, which
    /// costs it a handshake.
    /// </summary>
    public IReadOnlyList<(string Host, int Port, bool IsQuic)> AddressServers
    {
        get
        {
            lock (_lock)
            {
                (string, int, bool)[] withStun =
                [
                    .. _pings.Where(static r => r.Value.AddressPort is not null).Take(MaxAddressServers)
                        .Select(static r => (new Uri(r.Key).IdnHost, r.Value.AddressPort.GetValueOrDefault(), false)),
                ];
                return withStun is [] && _home is { } home && _pings.GetValueOrDefault(home).QuicAddressPort is { } port
                    ? [(new Uri(home).IdnHost, port, true)]
                    : withStun;
            }
        }
    }

    private TimeSpan Now => _options.TimeProvider.GetElapsedTime(_epoch);

    /// <summary>Looks for the nearest relay from now on.</summary>
    public void Start() => _loop = _options.Scheduler.Start(RunAsync);

    /// <summary>
    /// The ways to a peer that names relays: through these first. A peer that uses the same relays as this node is also tried where
    /// this node is: if its own has failed, it is there by now. None for a peer that names no relay.
    /// </summary>
    public IReadOnlyList<RelayEndPoint> PathsTo(PeerId peer, IEnumerable<string> named)
    {
        string[] urls = [.. named.Where(static u => RelayUrl.IsCanonical(u)).Distinct(StringComparer.Ordinal).Take(MaxNamed)];
        if (urls.Length == 0)
            return [];
        IReadOnlyList<string> own = [];
        if (urls.Intersect(_urls, StringComparer.Ordinal).Any())
        {
            lock (_lock)
                own = _homes.Chosen;
        }

        return [.. urls.Union(own, StringComparer.Ordinal).Select(url => new RelayEndPoint(url, peer))];
    }

    /// <summary>Sends datagrams through a relay, or loses them. Never waits.</summary>
    public void Send(RelayEndPoint to, in OutgoingDatagrams datagrams)
    {
        IRelayConnection? connection = null;
        lock (_lock)
        {
            if (!_isClosed)
                connection = _pool.Use(to.Url, Now);
        }

        if (connection is null)
            return;
        var batch = Math.Max(1, MaxBatch / datagrams.SegmentSize) * datagrams.SegmentSize;
        for (var at = 0; at < datagrams.Payload.Length; at += batch)
        {
            var length = Math.Min(batch, datagrams.Payload.Length - at);
            if (!connection.TrySend(to.Peer.AsSpan(), datagrams.Ecn, datagrams.SegmentSize, datagrams.Payload.Slice(at, length)))
                return; // no room: the rest would find none either
        }
    }

    /// <summary>The machine's addresses have changed: connections may be dead, and another relay the nearest one.</summary>
    public void OnNetworkChanged()
    {
        IReadOnlyList<IRelayConnection> all;
        lock (_lock)
            all = _pool.All;
        foreach (var connection in all)
            connection.OnNetworkChanged();
        ProbeSoon();
    }

    /// <summary>Ends everything at once, without waiting for it.</summary>
    public void Abort() => _stop.Cancel();

    /// <summary>Closes all connections.</summary>
    public async ValueTask DisposeAsync()
    {
        Abort();
        await _loop.ConfigureAwait(false);
    }

    private async Task RunAsync()
    {
        try
        {
            var patience = ShortestProbeInterval;
            while (true)
            {
                await ProbeAllAsync(_stop.Token).ConfigureAwait(false);
                // Without any relay there is nothing to be gentle with.
                patience = Home is null ? Min(2 * patience, ProbeInterval) : ProbeInterval;
                await RestAsync(patience * (1 - Jitter + (2 * Jitter * _options.Random.NextDouble()))).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }

        IReadOnlyList<IRelayConnection> all;
        lock (_lock)
        {
            _isClosed = true;
            all = _pool.TakeAll();
        }

        await CloseAsync(all).ConfigureAwait(false);
    }

    /// <summary>Waits for the time of the next probes, and closes what nobody uses meanwhile.</summary>
    private async ValueTask RestAsync(TimeSpan time)
    {
        var (begin, end) = (Now, Now + time);
        while (true)
        {
            var now = Now;
            if (now >= (Volatile.Read(ref _mustProbe) ? begin + ShortestProbeInterval : end))
                return;
            IReadOnlyList<IRelayConnection> ended;
            TimeSpan next;
            lock (_lock)
            {
                ended = _pool.TakeEnded(now);
                next = Min(Volatile.Read(ref _mustProbe) ? begin + ShortestProbeInterval : end, _pool.NextExpiry ?? end);
            }

            await CloseAsync(ended).ConfigureAwait(false);
            await _wake.WaitAsync(next - now, _stop.Token).ConfigureAwait(false);
        }
    }

    private async ValueTask ProbeAllAsync(CancellationToken cancellationToken)
    {
        Volatile.Write(ref _mustProbe, false);
        using var deadline = new Deadline(_options.TimeProvider, ProbeTimeout, "Probing relays", null, null, cancellationToken);
        await Task.WhenAll(_urls.Select(url => ProbeAsync(url, deadline.Token))).ConfigureAwait(false);
        cancellationToken.ThrowIfCancellationRequested();
        Change(static homes => homes.OnRoundEnded());
    }

    private async Task ProbeAsync(string url, CancellationToken cancellationToken)
    {
        var ping = default(RelayPing);
        try
        {
            ping = await _network.PingAsync(url, cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // Too late, or the node stops.
        }

        RelayLog.Probed(_logger, url, ping.Latency?.TotalMilliseconds);
        if (_stop.IsCancellationRequested)
            return;
        lock (_lock)
            _pings[url] = ping;
        Change(homes => homes.OnProbed(url, ping.Latency)); // the first who answers need not wait for the others
    }

    private void Change(Action<HomeRelays> change)
    {
        string? before, after;
        lock (_lock)
        {
            if (_isClosed)
                return;
            before = _home;
            change(_homes);
            _pool.SetHomes(_homes.Chosen, Now);
            after = _homes.Published;
            Volatile.Write(ref _home, after);
        }

        if (after == before)
            return;
        RelayLog.HomeChanged(_logger, after ?? "none");
        HomeChanged?.Invoke();
    }

    private void ProbeSoon()
    {
        Volatile.Write(ref _mustProbe, true);
        _wake.Set();
    }

    private void OnStateChanged(string url)
    {
        bool isConnected;
        lock (_lock)
            isConnected = _pool.Find(url)?.IsConnected ?? false;
        if (!isConnected && url == Home)
            ProbeSoon();
        Change(homes => homes.OnConnection(url, isConnected));
        if (isConnected)
            Connected?.Invoke();
    }

    private void OnReceived(string url)
    {
        lock (_lock)
            _pool.OnUsed(url, Now);
    }

    /// <summary>All at once: a relay that does not answer the farewell takes its time.</summary>
    private Task CloseAsync(IEnumerable<IRelayConnection> connections) => Task.WhenAll(connections.Select(CloseAsync));

    private async Task CloseAsync(IRelayConnection connection)
    {
        try
        {
            await connection.DisposeAsync().ConfigureAwait(false);
        }
        catch (Exception e)
        {
            RelayLog.CloseFailed(_logger, e);
        }
    }

    /// <summary>What one relay brings.</summary>
    private sealed class Listener(RelayPaths owner, string url) : IRelayListener
    {
        private const int Places = 64;

        // Each sender has one place, and a newcomer takes it from whoever had it.
        private readonly RelayEndPoint?[] _senders = new RelayEndPoint?[Places];

        public void OnReceived(ReadOnlySpan<byte> source, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams)
        {
            ref var sender = ref _senders[source[0] % Places];
            if (sender is null || !sender.Peer.AsSpan().SequenceEqual(source))
                sender = new RelayEndPoint(url, PeerId.FromRawUnchecked(source)); // a label: QUIC has the identity proved
            owner.OnReceived(url);
            owner.Inbox.Deliver(sender, ecn, segmentSize, datagrams);
        }

        public void OnStateChanged() => owner.OnStateChanged(url);
    }
}
