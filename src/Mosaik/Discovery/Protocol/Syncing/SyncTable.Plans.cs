using Mosaik.Primitives;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Discovery.Protocol.Syncing;

// Per-peer timers, which retry failed syncs and repeat successful ones.
internal sealed partial class SyncTable
{
    /// <summary>How long to wait for a new neighbor's announcement before syncing with it.</summary>
    internal static readonly TimeSpan AnnouncementTime = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan LossInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(30);

    private readonly PriorityQueue<(PeerId Id, int Generation), TimeSpan> _plans = new();

    private TimeSpan? NextPlan => _plans.TryPeek(out _, out var at) ? at : null;

    /// <summary>Sets the interval for periodic syncs, or disables them (null). Peers last synced more than an interval ago become due.</summary>
    public void SetRefreshInterval(TimeSpan? interval, TimeSpan now)
    {
        if (interval == _refreshAfter)
            return;
        _refreshAfter = interval;
        if (interval is null)
            return; // pending refresh timers will do nothing
        foreach (var id in _passedOver.ToArray())
            Find(id); // creates state for skipped peers, which now need syncs
        foreach ((var id, var peer) in _peers.OrderBy(static p => p.Key))
        {
            if (peer.Phase != SyncPhase.Synced)
                continue;
            peer.Replan();
            PlanRefresh(id, peer, Max(peer.SyncedAt + interval.Value, now));
        }
    }

    /// <summary>Retries all failed syncs immediately and resets their backoff.</summary>
    public void RetryFailed()
    {
        foreach ((var id, var peer) in _peers.OrderBy(static p => p.Key))
        {
            if (peer.Phase != SyncPhase.Failed)
                continue;
            peer.Failures = 0;
            Enqueue(id, peer);
        }
    }

    /// <summary>Schedules a sync with a bootstrap, dialed or missing peer after a connection was lost without a close.</summary>
    public void OnConnectionLost(PeerId id, TimeSpan now)
    {
        if (!_peers.TryGetValue(id, out var peer) || !peer.IsPersistent(now))
            return;
        if (peer.Phase == SyncPhase.Failed && now - peer.LastAttempt >= ObserveRetryAge)
            Enqueue(id, peer);
        if (peer.Phase != SyncPhase.Synced || peer.IsLost)
            return; // a sync is already running or scheduled
        peer.IsLost = true;
        Plan(id, peer, Max(peer.SyncedAt + LossInterval, now));
    }

    private void SetSynced(PeerId id, TimeSpan now)
    {
        var peer = FindOrAdd(id);
        peer.Enter(SyncPhase.Synced);
        peer.SyncedAt = now;
        peer.IsLost = false;
        peer.Failures = 0;
        if (_refreshAfter is { } interval)
            PlanRefresh(id, peer, now + interval);
        else if (peer.IsBootstrap || peer.IsMissing)
            PlanLook(id, peer, now);
    }

    /// <summary>Waits briefly for the peer's entry to arrive by gossip, and syncs after all if it does not.</summary>
    private void LeaveToOthers(PeerId id, TimeSpan now)
    {
        var peer = FindOrAdd(id);
        peer.WasLeftToOthers = true;
        Expect(id, peer, now);
    }

    private void Expect(PeerId id, SyncPeer peer, TimeSpan now)
    {
        peer.Enter(SyncPhase.Expected);
        Plan(id, peer, now + AnnouncementTime);
    }

    private void Fail(PeerId id, SyncPeer peer, SyncOutcome outcome, TimeSpan now)
    {
        peer.Enter(SyncPhase.Failed);
        peer.LastAttempt = now;
        if (outcome == SyncOutcome.DifferentNetwork)
            return; // not retried automatically
        // Persistent peers are this node's entry points to the network, so they use the same backoff as gossip joins.
        double first = peer.IsPersistent(now) ? 2 : 1;
        var mean = Math.Min(60, first * Math.Pow(2, Math.Min(peer.Failures, 6)));
        peer.Failures++;
        Plan(id, peer, now + TimeSpan.FromSeconds(mean * (0.8 + (0.4 * random.NextDouble()))));
    }

    /// <summary>Schedules a check of whether a bootstrap peer is still in the catalog, or a missing peer is still missing.</summary>
    private void PlanLook(PeerId id, SyncPeer peer, TimeSpan now) => Plan(id, peer, now + LookInterval);

    /// <summary>Adds jitter, so that two peers rarely sync with each other at the same time.</summary>
    private void PlanRefresh(PeerId id, SyncPeer peer, TimeSpan at) =>
        Plan(id, peer, at + (_refreshAfter.GetValueOrDefault() * (0.2 * random.NextDouble())));

    /// <summary>Sets a timer, which a phase change invalidates.</summary>
    private void Plan(PeerId id, SyncPeer peer, TimeSpan at) => _plans.Enqueue((id, peer.Generation), at);

    private void CarryOutPlans(TimeSpan now, Predicate<PeerId> isFresh)
    {
        while (_plans.TryPeek(out var plan, out var at) && at <= now)
        {
            _plans.Dequeue();
            if (!_peers.TryGetValue(plan.Id, out var peer) || peer.Generation != plan.Generation)
                continue;
            if (peer.Phase == SyncPhase.Synced)
                LookAtSynced(plan.Id, peer, now, isFresh);
            else if (peer.Phase == SyncPhase.Expected)
                Begin(plan.Id, peer, SyncReason.Neighbor, now, TimeSpan.Zero); // no acceptable entry arrived by gossip
            else if (isFresh(plan.Id) || peer.IsPersistent(now))
                Enqueue(plan.Id, peer);
            else if (!peer.IsBootstrap)
                Remove(plan.Id, peer);
        }
    }

    private void LookAtSynced(PeerId id, SyncPeer peer, TimeSpan now, Predicate<PeerId> isFresh)
    {
        if (peer.IsLost)
        {
            peer.IsLost = false;
            Enqueue(id, peer);
        }
        else if (peer.IsMissing)
        {
            Enqueue(id, peer);
        }
        else if (_refreshAfter is not null)
        {
            RefreshSynced(id, peer, now, isFresh);
        }
        else if (peer.IsBootstrap && isFresh(id))
        {
            PlanLook(id, peer, now);
        }
        else if (peer.IsBootstrap)
        {
            Enqueue(id, peer);
        }
    }

    private void RefreshSynced(PeerId id, SyncPeer peer, TimeSpan now, Predicate<PeerId> isFresh)
    {
        if (isFresh(id))
        {
            peer.Enter(SyncPhase.Queued);
            _stale.Add(id);
        }
        else if (peer.IsPersistent(now))
        {
            Enqueue(id, peer);
        }
        else
        {
            Remove(id, peer);
        }
    }
}
