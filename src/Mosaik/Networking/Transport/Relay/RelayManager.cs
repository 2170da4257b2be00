using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Relay;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>Manages a node's relays: its home relays, through which peers reach it, and the relays through which it reaches peers.</summary>
/// <remarks>
/// A relay is a server that forwards datagrams between nodes that cannot connect directly. A background loop probes (pings) the configured
/// relays, selects a primary and a standby home relay by latency, and closes idle connections. Thread-safe.
/// </remarks>
internal sealed class RelayManager : IAsyncDisposable
{
    /// <summary>
    /// The maximum payload of one relay frame. A frame is limited to 65,536 bytes, including a peer id and three header fields.
    /// </summary>
    private const int MaxBatchBytes = 65_000;

    /// <summary>The maximum number of a peer's published relays that are tried.</summary>
    private const int MaxPeerRelays = 3;

    /// <summary>The maximum number of relays that are asked for this node's observed address (its public address as they see it).</summary>
    private const int MaxAddressServers = 4;

    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan MinProbeInterval = TimeSpan.FromSeconds(1);
    private const double Jitter = 0.2;

    private readonly Lock _lock = new();
    private readonly TransportOptions _options;
    private readonly IRelayNetwork _network;
    private readonly IReadOnlyList<string> _configuredUrls;
    private readonly ILogger _logger;
    private readonly HomeRelays _homeRelays;
    private readonly RelayPool _pool;
    private readonly Dictionary<string, RelayPingResult> _pings = new(StringComparer.Ordinal);
    private readonly CancellationTokenSource _stop = new();
    private readonly Signal _wake;
    private readonly long _startTimestamp;
    private string? _homeUrl;
    private bool _mustProbe;
    private bool _isClosed;
    private Task _loop = Task.CompletedTask;

    /// <summary>Creates the manager. Nothing is sent before <see cref="Start"/>.</summary>
    public RelayManager(TransportOptions options, IRelayNetwork network, IReadOnlyList<string> urls, ILogger logger)
    {
        _options = options;
        _network = network;
        _configuredUrls = urls;
        _logger = logger;
        _homeRelays = new HomeRelays(urls);
        _pool = new RelayPool(network, options.SecretKey, url => new Listener(this, url));
        _wake = new Signal(options.Scheduler, options.TimeProvider);
        _startTimestamp = options.TimeProvider.GetTimestamp();
    }

    /// <summary>Receives the datagrams from all relays.</summary>
    public RelayInbox Inbox { get; } = new();

    /// <summary>The one home relay (primary or standby) that this node currently publishes to peers, or null.</summary>
    public string? HomeUrl => Volatile.Read(ref _homeUrl);

    /// <summary>Called on any thread when <see cref="HomeUrl"/> changes. Must not block or throw.</summary>
    public Action? HomeRelayChanged { get; set; }

    /// <summary>Called on any thread when a relay connection is established. Must not block or throw.</summary>
    public Action? Connected { get; set; }

    /// <summary>
    /// The relays to query for this node's observed address. Relays that support STUN are preferred. If there are none, the home relay is
    /// queried over QUIC, which costs the relay a handshake.
    /// </summary>
    public IReadOnlyList<(string Host, int Port, bool IsQuic)> AddressServers
    {
        get
        {
            lock (_lock)
            {
                (string, int, bool)[] stunServers =
                [
                    .. _pings.Where(static r => r.Value.StunPort is not null).Take(MaxAddressServers)
                        .Select(static r => (new Uri(r.Key).IdnHost, r.Value.StunPort.GetValueOrDefault(), false)),
                ];
                return stunServers is [] && _homeUrl is { } home && _pings.GetValueOrDefault(home).QuicAddressPort is { } port
                    ? [(new Uri(home).IdnHost, port, true)]
                    : stunServers;
            }
        }
    }

    private TimeSpan Now => _options.TimeProvider.GetElapsedTime(_startTimestamp);

    /// <summary>Starts probing for the nearest relay.</summary>
    public void Start() => _loop = _options.Scheduler.Start(RunAsync);

    /// <summary>
    /// Returns the relayed paths to a peer, starting with the relays that the peer publishes. The list is empty if the peer publishes no
    /// relay. If the peer uses one of this node's configured relays, this node's home relays are appended, because the peer may have failed
    /// over to them.
    /// </summary>
    public IReadOnlyList<RelayEndPoint> GetPaths(PeerId peer, IEnumerable<string> peerRelays)
    {
        string[] urls = [.. peerRelays.Where(static u => RelayUrl.IsCanonical(u)).Distinct(StringComparer.Ordinal).Take(MaxPeerRelays)];
        if (urls.Length == 0)
            return [];
        IReadOnlyList<string> homeRelays = [];
        if (urls.Intersect(_configuredUrls, StringComparer.Ordinal).Any())
        {
            lock (_lock)
                homeRelays = _homeRelays.SelectedUrls;
        }

        return [.. urls.Union(homeRelays, StringComparer.Ordinal).Select(url => new RelayEndPoint(url, peer))];
    }

    /// <summary>Sends datagrams through a relay on a best-effort basis. Does not block.</summary>
    public void Send(RelayEndPoint destination, in OutgoingDatagrams datagrams)
    {
        IRelayConnection? connection = null;
        lock (_lock)
        {
            if (!_isClosed)
                connection = _pool.GetOrConnect(destination.Url, Now);
        }

        if (connection is null)
            return;

        // The payload is a sequence of datagrams of SegmentSize bytes. Split it into frames only between datagrams.
        var batchBytes = Math.Max(1, MaxBatchBytes / datagrams.SegmentSize) * datagrams.SegmentSize;
        for (var offset = 0; offset < datagrams.Payload.Length; offset += batchBytes)
        {
            var length = Math.Min(batchBytes, datagrams.Payload.Length - offset);
            if (!connection.TrySend(destination.Peer.AsSpan(), datagrams.Ecn, datagrams.SegmentSize, datagrams.Payload.Slice(offset, length)))
                return; // the queue is full, so drop the remaining datagrams too
        }
    }

    /// <summary>Handles a change of the host's addresses, after which connections may be dead and another relay may be nearest.</summary>
    public void OnNetworkChanged()
    {
        IReadOnlyList<IRelayConnection> connections;
        lock (_lock)
            connections = _pool.Connections;
        foreach (var connection in connections)
            connection.OnNetworkChanged();
        RequestProbe();
    }

    /// <summary>Starts closing all connections without waiting.</summary>
    public void Abort() => _stop.Cancel();

    public async ValueTask DisposeAsync()
    {
        Abort();
        await _loop.ConfigureAwait(false);
    }

    private async Task RunAsync()
    {
        try
        {
            var backoff = MinProbeInterval;
            while (true)
            {
                await ProbeAllAsync(_stop.Token).ConfigureAwait(false);
                // Without a home relay, probe more often, with exponential backoff.
                var hasHome = HomeUrl is not null;
                backoff = hasHome ? MinProbeInterval : Min(2 * backoff, ProbeInterval);
                var interval = hasHome ? ProbeInterval : backoff;
                await WaitForNextRoundAsync(interval * (1 - Jitter + (2 * Jitter * _options.Random.NextDouble()))).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }

        IReadOnlyList<IRelayConnection> connections;
        lock (_lock)
        {
            _isClosed = true;
            connections = _pool.TakeAll();
        }

        await CloseAsync(connections).ConfigureAwait(false);
    }

    /// <summary>Waits until the next probe round, closing idle connections meanwhile.</summary>
    private async ValueTask WaitForNextRoundAsync(TimeSpan delay)
    {
        var earliestRoundAt = Now + MinProbeInterval;
        var deadline = Now + delay;
        TimeSpan GetNextRoundAt() => Volatile.Read(ref _mustProbe) ? earliestRoundAt : deadline;
        while (true)
        {
            var now = Now;
            if (now >= GetNextRoundAt())
                return;
            IReadOnlyList<IRelayConnection> evicted;
            TimeSpan wakeAt;
            lock (_lock)
            {
                evicted = _pool.TakeEvicted(now);
                wakeAt = Min(GetNextRoundAt(), _pool.NextExpiry ?? deadline);
            }

            await CloseAsync(evicted).ConfigureAwait(false);
            await _wake.WaitAsync(wakeAt - now, _stop.Token).ConfigureAwait(false);
        }
    }

    private async ValueTask ProbeAllAsync(CancellationToken cancellationToken)
    {
        Volatile.Write(ref _mustProbe, false);
        using var deadline = new Deadline(_options.TimeProvider, ProbeTimeout, "Probing relays", cancellationToken: cancellationToken);
        await Task.WhenAll(_configuredUrls.Select(url => ProbeAsync(url, deadline.Token))).ConfigureAwait(false);
        cancellationToken.ThrowIfCancellationRequested();
        UpdateHomeRelays(homes =>
        {
            foreach (var url in _configuredUrls) // a connection that the pool has closed may not have reported that
                homes.OnConnectionChanged(url, _pool.Find(url)?.IsConnected ?? false);
            homes.OnRoundEnded();
        });
    }

    private async Task ProbeAsync(string url, CancellationToken cancellationToken)
    {
        var ping = default(RelayPingResult);
        try
        {
            ping = await _network.PingAsync(url, cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The probe timed out, or the node is stopping.
        }

        RelayLog.Probed(_logger, url, ping.Latency?.TotalMilliseconds);
        if (_stop.IsCancellationRequested)
            return;
        lock (_lock)
            _pings[url] = ping;
        UpdateHomeRelays(homes => homes.OnProbed(url, ping.Latency)); // use the first responder without waiting for the others
    }

    private void UpdateHomeRelays(Action<HomeRelays> change)
    {
        string? oldHomeUrl, newHomeUrl;
        lock (_lock)
        {
            if (_isClosed)
                return;
            oldHomeUrl = _homeUrl;
            change(_homeRelays);
            _pool.SetHomeRelays(_homeRelays.SelectedUrls, Now);
            newHomeUrl = _homeRelays.PublishedUrl;
            Volatile.Write(ref _homeUrl, newHomeUrl);
        }

        if (newHomeUrl == oldHomeUrl)
            return;
        RelayLog.HomeRelayChanged(_logger, newHomeUrl ?? "none");
        HomeRelayChanged?.Invoke();
    }

    private void RequestProbe()
    {
        Volatile.Write(ref _mustProbe, true);
        _wake.Set();
    }

    private void OnStateChanged(string url)
    {
        bool isConnected;
        lock (_lock)
            isConnected = _pool.Find(url)?.IsConnected ?? false;
        if (!isConnected && url == HomeUrl)
            RequestProbe();
        UpdateHomeRelays(homes => homes.OnConnectionChanged(url, isConnected));
        if (isConnected)
            Connected?.Invoke();
    }

    private void MarkAsUsed(string url)
    {
        lock (_lock)
            _pool.OnUsed(url, Now);
    }

    /// <summary>Closes the connections concurrently, because an unresponsive relay is slow to close.</summary>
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

    /// <summary>Receives the datagrams and state changes of one relay.</summary>
    private sealed class Listener(RelayManager owner, string url) : IRelayListener
    {
        private const int CacheSlots = 64;

        // A direct-mapped cache of sender endpoints. A colliding sender overwrites the slot.
        private readonly RelayEndPoint?[] _senders = new RelayEndPoint?[CacheSlots];

        public void OnReceived(ReadOnlySpan<byte> source, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams)
        {
            ref var sender = ref _senders[source[0] % CacheSlots];
            if (sender is null || !sender.Peer.AsSpan().SequenceEqual(source))
                sender = new RelayEndPoint(url, PeerId.FromRawUnchecked(source)); // only a label; QUIC authenticates the peer
            owner.MarkAsUsed(url);
            owner.Inbox.Deliver(sender, ecn, segmentSize, datagrams);
        }

        public void OnStateChanged() => owner.OnStateChanged(url);
    }
}
