using System.Net;
using Mosaik.Discovery;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Monitors a network: polls the nodes in the discovery catalog and periodically publishes an <see cref="Overview"/>. Thread-safe.
/// </summary>
internal sealed class Watcher : IAsyncDisposable
{
    private static readonly TimeSpan ReconnectInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(2.5), PortProbeDelay = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();
    private readonly NetworkDiscovery _discovery;
    private readonly LocalNode _node;
    private readonly StatusSource _source;
    private readonly WatchSettings _settings;
    private readonly Func<IPEndPoint, Func<bool>, CancellationToken, Task<bool>>? _isPortClosed;
    private readonly WatchCore _core;
    private readonly Dictionary<PeerId, PolledPeer> _polled = [];
    private readonly CancellationTokenSource _stop;
    private readonly TimeSpan _startedAt;
    private readonly Task _loop;
    private NetworkOverview _overview;
    private Completion _updated;

    /// <summary>Starts monitoring immediately.</summary>
    /// <param name="discovery">The local node's discovery.</param>
    /// <param name="source">Provides the local node's status.</param>
    /// <param name="settings">The options.</param>
    /// <param name="isPortClosed">Probes whether a UDP port is closed, or null if probing is unavailable.</param>
    public Watcher(
        NetworkDiscovery discovery, StatusSource source, WatchSettings settings, Func<IPEndPoint, Func<bool>, CancellationToken, Task<bool>>? isPortClosed)
    {
        (_discovery, _node, _source, _settings, _isPortClosed) = (discovery, discovery.Driver.Node, source, settings, isPortClosed);
        _core = new WatchCore(_node.NetworkId, _node.Id, _node.Name, settings.Names);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(_node.Termination);
        _updated = new Completion(_node.Links.Scheduler);
        _startedAt = _node.Now;
        _overview = Refresh();
        _loop = _node.Links.Scheduler.Start(RunAsync);
    }

    public NetworkOverview Overview => Volatile.Read(ref _overview);

    /// <summary>The last ten minutes of all time series, oldest value first.</summary>
    public IReadOnlyList<(string Key, double?[] Values)> History
    {
        get
        {
            lock (_lock)
                return _core.History.Read();
        }
    }

    /// <summary>
    /// How long each polled node is asked to keep probing its peers. The duration exceeds the polling interval, so probing continues
    /// between requests.
    /// </summary>
    private TimeSpan ProbeFor => _settings.ProbesPeers ? (2 * _settings.Interval) + ReconnectInterval : TimeSpan.Zero;

    /// <summary>Waits for the next overview.</summary>
    /// <exception cref="NetworkClosedException">The watcher or its node has stopped.</exception>
    public async ValueTask<NetworkOverview> NextAsync(CancellationToken cancellationToken)
    {
        await Volatile.Read(ref _updated).WaitAsync(cancellationToken).ConfigureAwait(false);
        return Overview;
    }

    /// <summary>
    /// Waits until the initial discovery and polling are complete, or until <paramref name="wait"/> has elapsed since the watcher started.
    /// </summary>
    public async ValueTask<NetworkOverview> SettleAsync(TimeSpan wait, CancellationToken cancellationToken)
    {
        var overview = Overview;
        while (!overview.IsSettled && _node.Now - _startedAt < wait)
            overview = await NextAsync(cancellationToken).ConfigureAwait(false);
        return overview;
    }

    public async ValueTask DisposeAsync()
    {
        _stop.Cancel();
        await _loop.ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        var pause = new Signal(_node.Links.Scheduler, _node.Links.TimeProvider);
        Exception stopReason = new NetworkClosedException();
        try
        {
            while (true)
            {
                await pause.WaitAsync(TimeMath.Min(_settings.Interval, _settings.MaxRefreshInterval), _stop.Token).ConfigureAwait(false);
                Volatile.Write(ref _overview, Refresh());
                Interlocked.Exchange(ref _updated, new Completion(_node.Links.Scheduler)).TrySetResult();
            }
        }
        catch (OperationCanceledException)
        {
            // The watcher was disposed, or the node is stopping.
        }
        catch (Exception error)
        {
            stopReason = error; // fail the waiters, so that they do not treat a stale overview as current
        }

        foreach (var polled in _polled.Values)
            polled.Poller.Dispose();
        _updated.TrySetException(stopReason);
    }

    private NetworkOverview Refresh()
    {
        var peers = _discovery.Catalog.Peers.OrderBy(static peer => peer.Id).ToList();
        var selected = (_settings.PollsOnlyMembers ? SelectMembers(peers) : peers).Select(static peer => peer.Id).ToHashSet();
        foreach (var gone in _polled.Keys.Where(id => !selected.Contains(id)).Order().ToList())
        {
            _polled.Remove(gone, out var polled);
            polled?.Poller.Dispose();
        }

        var observations = peers.ConvertAll(peer =>
            new PeerObservation(peer.Entry, selected.Contains(peer.Id) ? EnsurePoller(peer)?.GetReachability() : null, _node.PathTo(peer.Id), peer.Rtt));
        var localReport = _settings.IncludesSelf
            ? _source.ReadDetails(RequestFor(_node.Id))
            : _source.ReadName() with
            {
                Details = new NodeDetails { Events = _source.EventsAfter(RequestFor(_node.Id).EventsAfter), Configuration = _source.ReadConfiguration() },
            };
        var now = _node.Now;
        if (_settings.IncludesSelf)
            observations.Add(new PeerObservation(_discovery.Driver.Local.Entry, new PollReachability(ResponseTimeout).WithResponse(now), null, null));
        lock (_lock)
        {
            _core.OnReport(localReport, now);
            return _core.BuildOverview(observations, now, _node.Links.TimeProvider.GetUtcNow(), _discovery.Driver.Poller?.Catalogs);
        }
    }

    /// <summary>
    /// Selects the members of this node's groups whose ids follow this node's id, wrapping around. If all nodes of a large cluster selected
    /// the same members, these members would serve every request, and the failure of any other member would go unnoticed.
    /// </summary>
    private IEnumerable<PeerInfo> SelectMembers(List<PeerInfo> sortedPeers) => sortedPeers
        .Where(peer => peer.Groups.Any(_discovery.Driver.Local.Entry.Groups.Contains))
        .OrderBy(peer => peer.Id.CompareTo(_node.Id) < 0).Take(_settings.MaxPolledNodes);

    /// <summary>Gets or starts the poller of a peer. Returns null if too many peers are being polled.</summary>
    private StatusPoller? EnsurePoller(PeerInfo peer)
    {
        if (_polled.TryGetValue(peer.Id, out var polled) && polled.Entry.StartedAt != peer.StartedAt)
        {
            polled.Poller.Dispose(); // the peer has restarted, and the old poller may still use the previous address
            _polled.Remove(peer.Id);
            polled = null;
        }

        if (polled is null)
        {
            if (_polled.Count >= _settings.MaxPolledNodes)
                return null;
            var timing = new PollTiming(_settings.Interval, ReconnectInterval, ResponseTimeout);
            _polled[peer.Id] = polled = new PolledPeer(new StatusPoller(_node, peer.Id, timing, () => RequestFor(peer.Id), OnReport), peer.Entry);
            polled.Poller.Start();
        }

        if (polled.Entry.Version != peer.Version)
            polled.Poller.RetryNow();
        polled.Entry = peer.Entry;
        ProbePort(polled);
        return polled.Poller;
    }

    /// <summary>
    /// Checks whether an unresponsive peer's port is closed, which means that its process has exited. Runs once per outage. Probes the last
    /// working address, or all of the peer's addresses if no path is known.
    /// </summary>
    private void ProbePort(PolledPeer polled)
    {
        if (_isPortClosed is null || polled.Poller.GetReachability().PendingSince is not { } since || _node.Now - since < PortProbeDelay || polled.ProbedOutage == since)
            return;
        polled.ProbedOutage = since;
        var path = _node.PathTo(polled.Entry.Id);
        IPEndPoint[] ports = path is TransportAddress.Ip direct ? [direct.ToEndPoint()] : path is null ? [.. polled.Entry.Address.EndPoints] : [];
        _node.StartBackgroundTask(async () =>
        {
            var areClosed = await Task.WhenAll(ports.Select(port => _isPortClosed(port, IsStillNeeded, _node.Termination))).ConfigureAwait(false);
            if (areClosed.Length > 0 && !areClosed.Contains(false) && IsStillNeeded())
                polled.Poller.RecordFailure(OutageReason.PortClosed);
        });

        bool IsStillNeeded() => polled.Poller.GetReachability().PendingSince == since && !_stop.IsCancellationRequested;
    }

    private StatusRequest RequestFor(PeerId peer)
    {
        lock (_lock)
            return new StatusRequest(StatusDepth.Details, ProbeFor, _core.LastEventOf(peer));
    }

    private bool OnReport(NodeFigures report)
    {
        lock (_lock)
            _core.OnReport(report, _node.Now);
        return true;
    }

    private sealed class PolledPeer(StatusPoller poller, PeerEntry entry)
    {
        public StatusPoller Poller => poller;

        public PeerEntry Entry { get; set; } = entry;

        public TimeSpan? ProbedOutage { get; set; }
    }
}
