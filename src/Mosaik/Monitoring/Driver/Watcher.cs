using System.Net;
using Mosaik.Discovery;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Monitors a network. One poller per peer in the catalog (the list of discovered nodes) fetches that peer's status reports. A loop
/// periodically combines the reports into an <see cref="Overview"/>, and starts and stops pollers as peers join and leave. Thread-safe.
/// </summary>
internal sealed class Watcher : IAsyncDisposable
{
    private static readonly TimeSpan ReconnectInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(2.5), PortProbeDelay = TimeSpan.FromMilliseconds(500);

    /// <summary>A refresh that is this late shows that the local process is starved or was paused.</summary>
    private static readonly TimeSpan MinStall = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private readonly NetworkDiscovery _discovery;
    private readonly LocalNode _node;
    private readonly StatusSource _localStatus;
    private readonly WatchSettings _settings;
    private readonly Func<IPEndPoint, Func<bool>, CancellationToken, Task<bool>>? _isPortClosed;
    private readonly WatchCore _core;
    private readonly Dictionary<PeerId, PolledPeer> _polledPeers = [];
    private readonly CancellationTokenSource _stopSource;
    private readonly TimeSpan _startedAt;
    private readonly Task _loop;
    private TimeSpan _refreshedAt;
    private NetworkOverview _overview;
    private Completion _nextUpdate;

    /// <summary>
    /// Starts monitoring immediately. <paramref name="isPortClosed"/> probes whether a UDP port is closed, and is null if probing is
    /// unavailable. Its second argument returns whether the result is still needed.
    /// </summary>
    public Watcher(
        NetworkDiscovery discovery, StatusSource localStatus, WatchSettings settings,
        Func<IPEndPoint, Func<bool>, CancellationToken, Task<bool>>? isPortClosed)
    {
        _discovery = discovery;
        _node = discovery.Driver.Node;
        _localStatus = localStatus;
        _settings = settings;
        _isPortClosed = isPortClosed;
        _core = new WatchCore(_node.NetworkId, _node.Id, _node.Name, settings.Names);
        _stopSource = CancellationTokenSource.CreateLinkedTokenSource(_node.Termination);
        _nextUpdate = new Completion(_node.Links.Scheduler);
        _startedAt = _refreshedAt = _node.Now;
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
    /// How long each polled node is asked to keep testing its connections to its own peers. The duration exceeds the polling interval, so
    /// the tests continue between requests.
    /// </summary>
    private TimeSpan PeerConnectionTestDuration => _settings.ProbesPeers ? (2 * _settings.Interval) + ReconnectInterval : TimeSpan.Zero;

    private TimeSpan RefreshInterval => TimeMath.Min(_settings.Interval, _settings.MaxRefreshInterval);

    /// <summary>Waits for the next overview.</summary>
    /// <exception cref="NetworkClosedException">The watcher or its node has stopped.</exception>
    public async ValueTask<NetworkOverview> WaitForNextAsync(CancellationToken cancellationToken)
    {
        await Volatile.Read(ref _nextUpdate).WaitAsync(cancellationToken).ConfigureAwait(false);
        return Overview;
    }

    /// <summary>
    /// Waits until the initial discovery and polling are complete, or until <paramref name="timeout"/> has elapsed since the watcher started.
    /// </summary>
    public async ValueTask<NetworkOverview> WaitUntilSettledAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var overview = Overview;
        while (!overview.IsSettled && _node.Now - _startedAt < timeout)
            overview = await WaitForNextAsync(cancellationToken).ConfigureAwait(false);
        return overview;
    }

    public async ValueTask DisposeAsync()
    {
        _stopSource.Cancel();
        await _loop.ConfigureAwait(false);
        _stopSource.Dispose();
    }

    private async Task RunAsync()
    {
        var delayTimer = new Signal(_node.Links.Scheduler, _node.Links.TimeProvider); // never set, so each wait runs to its timeout
        Exception stopReason = new NetworkClosedException();
        try
        {
            while (true)
            {
                await delayTimer.WaitAsync(RefreshInterval, _stopSource.Token).ConfigureAwait(false);
                Volatile.Write(ref _overview, Refresh());
                Interlocked.Exchange(ref _nextUpdate, new Completion(_node.Links.Scheduler)).TrySetResult();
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

        foreach (var polledPeer in _polledPeers.Values)
            polledPeer.Poller.Dispose();
        _nextUpdate.TrySetException(stopReason);
    }

    private NetworkOverview Refresh()
    {
        // The time is read first, so that a stall during this refresh cannot count against a node.
        var (now, wallTime) = (_node.Now, _node.Links.TimeProvider.GetUtcNow());
        var stall = now - _refreshedAt - RefreshInterval;
        _refreshedAt = now;
        if (stall >= MinStall)
        {
            foreach (var polledPeer in _polledPeers.Values)
                polledPeer.Poller.RecordLocalStall(stall);
        }

        var peers = _discovery.Catalog.Peers.OrderBy(static peer => peer.Id).ToList();
        var localReport = ReadLocalReport();
        var selectedIds = (_settings.PollsOnlyMembers ? SelectMembers(peers, localReport) : peers).Select(static peer => peer.Id).ToHashSet();
        foreach (var removedId in _polledPeers.Keys.Where(id => !selectedIds.Contains(id)).Order().ToList())
        {
            _polledPeers.Remove(removedId, out var polledPeer);
            polledPeer?.Poller.Dispose();
        }

        var observations = peers.ConvertAll(peer =>
        {
            var poller = selectedIds.Contains(peer.Id) ? EnsurePoller(peer) : null;
            return new PeerObservation(peer.Entry, poller?.GetReachability(), _node.PathTo(peer.Id), peer.Rtt);
        });
        if (_settings.IncludesSelf)
        {
            var alwaysReachable = new PollReachability(ResponseTimeout).WithResponse(now);
            observations.Add(new PeerObservation(_discovery.Driver.Local.Entry, alwaysReachable, Path: null, Rtt: null));
        }

        lock (_lock)
        {
            _core.OnReport(localReport, _node.Now);
            if (stall >= MinStall)
                _core.OnLocalStall(stall, now);
            var otherNodesCatalogs = _discovery.Driver.Poller?.Catalogs; // only an observer (a read-only node) downloads these
            return _core.BuildOverview(observations, now, wallTime, otherNodesCatalogs);
        }
    }

    /// <summary>Reads this node's report. A node that is not part of the overview still contributes its events and configuration.</summary>
    private NodeFigures ReadLocalReport()
    {
        if (_settings.IncludesSelf)
            return _localStatus.ReadDetails(CreateRequest(_node.Id));
        var report = _localStatus.ReadMinimalReport();
        var newEvents = _localStatus.GetEventsAfter(CreateRequest(_node.Id).LastEventSequence);
        return report with { Details = new NodeDetails { Events = newEvents, Configuration = _localStatus.ReadConfiguration() } };
    }

    /// <summary>
    /// Selects from the peers that share a Raft group with this node, starting after this node's id and wrapping around. If there are more
    /// members than a node may poll, each node thus polls different peers, which leaves no member unwatched.
    /// </summary>
    private IEnumerable<PeerInfo> SelectMembers(List<PeerInfo> sortedPeers, NodeFigures localReport)
    {
        var members = sortedPeers
            .Where(peer => peer.Groups.Any(_discovery.Driver.Local.Entry.Groups.Contains))
            .OrderBy(peer => peer.Id.CompareTo(_node.Id) < 0) // a stable sort that moves the lower ids to the end
            .ToList();
        return (_settings.HealthExchange?.SelectPeers(localReport, members) ?? members).Take(_settings.MaxPolledNodes);
    }

    /// <summary>Gets or starts the poller of a peer. Returns null if too many peers are being polled.</summary>
    private StatusPoller? EnsurePoller(PeerInfo peer)
    {
        if (_polledPeers.TryGetValue(peer.Id, out var polledPeer) && polledPeer.Entry.StartedAt != peer.StartedAt)
        {
            polledPeer.Poller.Dispose(); // the peer has restarted, and the old poller may still use the previous address
            _polledPeers.Remove(peer.Id);
            polledPeer = null;
        }

        if (polledPeer is null)
        {
            if (_polledPeers.Count >= _settings.MaxPolledNodes)
                return null;
            var timing = new PollTiming(_settings.Interval, ReconnectInterval, ResponseTimeout, _settings.Patience);
            var poller = new StatusPoller(_node, peer.Id, timing, () => CreateRequest(peer.Id), OnReport) { HealthExchange = _settings.HealthExchange };
            _polledPeers[peer.Id] = polledPeer = new PolledPeer(poller, peer.Entry);
            polledPeer.Poller.Start();
        }

        if (polledPeer.Entry.Version != peer.Version)
            polledPeer.Poller.RetryNow(); // the peer has published a new entry, so it may be reachable again
        polledPeer.Entry = peer.Entry;
        ProbePort(polledPeer);
        return polledPeer.Poller;
    }

    /// <summary>
    /// Checks whether an unresponsive peer's port is closed, which means that its process has exited. Runs once per outage. Probes the last
    /// working address, or all of the peer's addresses if no path is known.
    /// </summary>
    private void ProbePort(PolledPeer polledPeer)
    {
        if (_isPortClosed is null || polledPeer.Poller.GetReachability().PendingSince is not { } outageStartedAt)
            return;
        if (_node.Now - outageStartedAt < PortProbeDelay || polledPeer.ProbedOutageStartedAt == outageStartedAt)
            return;
        polledPeer.ProbedOutageStartedAt = outageStartedAt;

        // The peer's host rate-limits its reports, so the connections may have used up those that the probe needs.
        if (polledPeer.Poller.IsPortReportedClosed)
        {
            polledPeer.Poller.RecordFailure(OutageReason.PortClosed);
            return;
        }

        IPEndPoint[] endPoints = _node.PathTo(polledPeer.Entry.Id) switch
        {
            TransportAddress.Ip direct => [direct.ToEndPoint()],
            null => [.. polledPeer.Entry.Address.EndPoints],
            _ => [], // a relayed path has no port to probe
        };
        _node.StartBackgroundTask(async () =>
        {
            var probes = endPoints.Select(endPoint => _isPortClosed(endPoint, IsStillNeeded, _node.Termination));
            var areClosed = await Task.WhenAll(probes).ConfigureAwait(false);
            if (areClosed.Length > 0 && !areClosed.Contains(false) && IsStillNeeded())
                polledPeer.Poller.RecordFailure(OutageReason.PortClosed);
        });

        bool IsStillNeeded() => polledPeer.Poller.GetReachability().PendingSince == outageStartedAt && !_stopSource.IsCancellationRequested;
    }

    private StatusRequest CreateRequest(PeerId peer)
    {
        lock (_lock)
            return new StatusRequest(StatusDepth.Details, PeerConnectionTestDuration, _core.GetLastEventSequence(peer));
    }

    private void OnReport(NodeFigures report)
    {
        lock (_lock)
            _core.OnReport(report, _node.Now);
    }

    private sealed class PolledPeer(StatusPoller poller, PeerEntry entry)
    {
        public StatusPoller Poller => poller;

        public PeerEntry Entry { get; set; } = entry;

        public TimeSpan? ProbedOutageStartedAt { get; set; }
    }
}
