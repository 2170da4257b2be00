using Mosaik.Primitives;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Discovery.Protocol.Syncing;

// The per-peer timers for catalog syncs. The catalog has an entry for each known peer. Entries normally spread by gossip, but in a sync, two
// nodes exchange their whole catalogs. A timer's meaning depends on the peer's phase:
// - Failed: retry after a backoff.
// - AwaitingGossip: the peer's entry has not arrived by gossip, so sync after all.
// - Synced: sync again in one of these cases:
//   - Resync: the connection was lost.
//   - Refresh: gossip does not carry this node's entry, so all peers are synced periodically.
//   - Recheck: a bootstrap peer (a configured seed node) has no entry, or a peer that disappeared is still missing.
// Timers are never removed. Instead, a peer's TimerGeneration changes, and timers of older generations are ignored.
internal sealed partial class SyncTable
{
    /// <summary>How long to wait for a new neighbor to announce its entry by gossip before syncing with it.</summary>
    internal static readonly TimeSpan AnnouncementTimeout = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan MinResyncInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan RecheckInterval = TimeSpan.FromSeconds(30);

    private readonly PriorityQueue<(PeerId Id, int Generation), TimeSpan> _timers = new();

    private TimeSpan? NextTimerAt => _timers.TryPeek(out _, out var dueAt) ? dueAt : null;

    /// <summary>Sets the interval for periodic syncs, or disables them (null). Peers last synced more than an interval ago become due.</summary>
    public void SetRefreshInterval(TimeSpan? interval, TimeSpan now)
    {
        if (interval == _refreshInterval)
            return;
        _refreshInterval = interval;
        if (interval is null)
            return; // pending refresh timers will do nothing
        foreach (var id in _skippedPeers.ToArray())
            Find(id); // as a side effect, creates the state of a peer that has needed no sync so far
        foreach ((var id, var peer) in _peers.OrderBy(static p => p.Key))
        {
            if (peer.Phase != SyncPhase.Synced)
                continue;
            peer.InvalidateTimers();
            ScheduleRefresh(id, peer, Max(peer.SyncedAt + interval.Value, now));
        }
    }

    /// <summary>Retries all failed syncs immediately and resets their backoff.</summary>
    public void RetryFailed()
    {
        foreach ((var id, var peer) in _peers.OrderBy(static p => p.Key))
        {
            if (peer.Phase != SyncPhase.Failed)
                continue;
            peer.FailureCount = 0;
            Enqueue(id, peer);
        }
    }

    /// <summary>Starts a pending sync with a peer that was silent, ahead of the syncs with peers that still are.</summary>
    public void OnPeerReturned(PeerId id)
    {
        if (!_peers.TryGetValue(id, out var peer))
            return;
        peer.FailureCount = 0;
        if (peer.Phase is not (SyncPhase.Failed or SyncPhase.Queued))
            return;
        peer.SetPhase(SyncPhase.Queued);
        _priorityQueue.Add(id);
    }

    /// <summary>
    /// Schedules a sync after a connection was lost without a graceful close. Applies only to peers that are retried even without a catalog
    /// entry: bootstrap peers, peers that the application specified, and peers that have gone missing.
    /// </summary>
    public void OnConnectionLost(PeerId id, TimeSpan now)
    {
        if (!_peers.TryGetValue(id, out var peer) || !peer.IsRetriedWithoutEntry(now))
            return;
        if (peer.Phase == SyncPhase.Failed && now - peer.LastFailureAt >= MinRetryInterval)
            Enqueue(id, peer);
        if (peer.Phase != SyncPhase.Synced || peer.HasLostConnection)
            return; // a sync is already running or scheduled
        peer.HasLostConnection = true;
        Schedule(id, peer, Max(peer.SyncedAt + MinResyncInterval, now));
    }

    private void MarkSynced(PeerId id, TimeSpan now)
    {
        var peer = FindOrAdd(id);
        peer.SetPhase(SyncPhase.Synced);
        peer.SyncedAt = now;
        peer.HasLostConnection = false;
        peer.FailureCount = 0;
        if (_refreshInterval is { } interval)
            ScheduleRefresh(id, peer, now + interval);
        else if (peer.IsBootstrap || peer.IsMissing)
            ScheduleRecheck(id, peer, now);
    }

    /// <summary>Postpones a sync briefly. The sync runs only if the peer's entry has not arrived through gossip by then.</summary>
    private void Defer(PeerId id, TimeSpan now)
    {
        var peer = FindOrAdd(id);
        peer.WasDeferred = true;
        WaitForGossip(id, peer, now);
    }

    private void WaitForGossip(PeerId id, PeerSyncState peer, TimeSpan now)
    {
        peer.SetPhase(SyncPhase.AwaitingGossip);
        Schedule(id, peer, now + AnnouncementTimeout);
    }

    private void RecordFailure(PeerId id, PeerSyncState peer, SyncOutcome outcome, TimeSpan now)
    {
        peer.SetPhase(SyncPhase.Failed);
        peer.LastFailureAt = now;
        if (outcome == SyncOutcome.DifferentNetwork)
            return; // not retried automatically

        // Peers that are retried without an entry are this node's way into the network. Their backoff starts at 2 s, as for gossip joins.
        double initialBackoffSeconds = peer.IsRetriedWithoutEntry(now) ? 2 : 1;
        var backoffSeconds = Math.Min(60, initialBackoffSeconds * Math.Pow(2, Math.Min(peer.FailureCount, 6)));
        peer.FailureCount++;
        var jitterFactor = 0.8 + (0.4 * random.NextDouble()); // ±20%
        Schedule(id, peer, now + TimeSpan.FromSeconds(backoffSeconds * jitterFactor));
    }

    /// <summary>Schedules a recheck. Even a successful sync can leave the peer out of the catalog, if clock skew invalidates its entry.</summary>
    private void ScheduleRecheck(PeerId id, PeerSyncState peer, TimeSpan now) => Schedule(id, peer, now + RecheckInterval);

    /// <summary>Schedules a periodic sync. Jitter makes it unlikely that two peers sync with each other at the same time.</summary>
    private void ScheduleRefresh(PeerId id, PeerSyncState peer, TimeSpan dueAt) =>
        Schedule(id, peer, dueAt + (_refreshInterval.GetValueOrDefault() * (0.2 * random.NextDouble())));

    private void Schedule(PeerId id, PeerSyncState peer, TimeSpan dueAt) => _timers.Enqueue((id, peer.TimerGeneration), dueAt);

    private void RunDueTimers(TimeSpan now, Predicate<PeerId> hasUnexpiredEntry)
    {
        while (_timers.TryPeek(out var timer, out var dueAt) && dueAt <= now)
        {
            _timers.Dequeue();
            if (!_peers.TryGetValue(timer.Id, out var peer) || peer.TimerGeneration != timer.Generation)
                continue;
            if (peer.Phase == SyncPhase.Synced)
                OnSyncedPeerTimer(timer.Id, peer, now, hasUnexpiredEntry);
            else if (peer.Phase == SyncPhase.AwaitingGossip)
                EnqueueOrSkip(timer.Id, peer, SyncReason.Neighbor, now, retryPeriod: TimeSpan.Zero);
            else if (hasUnexpiredEntry(timer.Id) || peer.IsRetriedWithoutEntry(now)) // the backoff of a failed sync has elapsed
                Enqueue(timer.Id, peer);
            else if (!peer.IsBootstrap)
                _peers.Remove(timer.Id);
        }
    }

    private void OnSyncedPeerTimer(PeerId id, PeerSyncState peer, TimeSpan now, Predicate<PeerId> hasUnexpiredEntry)
    {
        if (peer.HasLostConnection || peer.IsMissing)
        {
            peer.HasLostConnection = false;
            Enqueue(id, peer);
        }
        else if (_refreshInterval is not null)
        {
            OnRefreshDue(id, peer, now, hasUnexpiredEntry);
        }
        else if (peer.IsBootstrap && hasUnexpiredEntry(id))
        {
            ScheduleRecheck(id, peer, now);
        }
        else if (peer.IsBootstrap)
        {
            Enqueue(id, peer);
        }
    }

    private void OnRefreshDue(PeerId id, PeerSyncState peer, TimeSpan now, Predicate<PeerId> hasUnexpiredEntry)
    {
        if (hasUnexpiredEntry(id))
        {
            peer.SetPhase(SyncPhase.Queued);
            _refreshQueue.Add(id);
        }
        else if (peer.IsRetriedWithoutEntry(now))
        {
            Enqueue(id, peer);
        }
        else
        {
            _peers.Remove(id);
        }
    }
}
