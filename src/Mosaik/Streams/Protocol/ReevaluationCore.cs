using System.Diagnostics;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol;

/// <summary>Schedules the re-evaluation of a stream's access rules, so that a peer is evaluated only when its result may have changed.</summary>
/// <remarks>
/// <para>A peer becomes due in three cases. An update (<see cref="MarkDue"/>) makes it due immediately. A change of its round-trip time
/// (<see cref="OnRttChanged"/>) makes it due at most once per second, provided that the rules read that time. Finally, the peer is due when its
/// ticket (credential) expires. A peer that was never evaluated is never due.</para>
/// <para>The caller runs the rules. Call <see cref="TryTakeDue"/> until it returns false, call <see cref="OnEvaluated"/> after each evaluation,
/// and then wait until <see cref="NextDueAt"/>. Each call costs O(log n).</para>
/// </remarks>
internal sealed class ReevaluationCore<TKey>
    where TKey : IComparable<TKey>
{
    private static readonly TimeSpan RttInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<TKey, Peer> _peers = [];
    private readonly SortedSet<(TimeSpan At, long Order, TKey Key)> _schedule = [];
    private readonly Queue<TKey> _immediateQueue = new();
    private long _nextOrder;

    /// <summary>The time at which the next peer is due, or null if none is scheduled.</summary>
    public TimeSpan? NextDueAt => _immediateQueue.Count > 0 ? TimeSpan.MinValue : NextScheduledAt;

    private TimeSpan? NextScheduledAt => _schedule.Count > 0 ? _schedule.Min.At : null;

    /// <summary>Records an evaluation, replacing any pending re-evaluation of the peer. Both times are monotonic.</summary>
    public void OnEvaluated(TKey key, TimeSpan now, bool dependsOnRtt, TimeSpan? ticketExpiresAt)
    {
        if (!_peers.TryGetValue(key, out var peer))
            _peers[key] = peer = new Peer();
        peer.EvaluatedAt = now;
        peer.DependsOnRtt = dependsOnRtt;
        peer.IsDueImmediately = false; // a stale entry in the immediate queue is skipped
        Schedule(key, peer, ticketExpiresAt);
        CheckInvariants();
    }

    public void Remove(TKey key)
    {
        if (_peers.Remove(key, out var peer))
            Unschedule(key, peer);
        CheckInvariants();
    }

    public void MarkDue(TKey key)
    {
        if (!_peers.TryGetValue(key, out var peer) || peer.IsDueImmediately)
            return;
        peer.IsDueImmediately = true;
        _immediateQueue.Enqueue(key);
    }

    public void MarkAllDue()
    {
        foreach (var key in _peers.Keys)
            MarkDue(key);
    }

    /// <summary>Schedules a rate-limited re-evaluation if the peer's result depends on its round-trip time.</summary>
    public void OnRttChanged(TKey key)
    {
        if (!_peers.TryGetValue(key, out var peer) || !peer.DependsOnRtt || peer.IsDueImmediately)
            return;
        var dueAt = peer.EvaluatedAt + RttInterval;
        if (peer.Scheduled is not { } scheduled || dueAt < scheduled.At)
            Schedule(key, peer, dueAt);
        CheckInvariants();
    }

    /// <summary>Dequeues a peer that is due. The caller must evaluate or remove it.</summary>
    public bool TryTakeDue(TimeSpan now, out TKey key)
    {
        while (_immediateQueue.TryDequeue(out var markedKey))
        {
            if (!_peers.TryGetValue(markedKey, out var peer) || !peer.IsDueImmediately)
                continue;
            peer.IsDueImmediately = false;
            key = markedKey;
            return true;
        }

        if (_schedule.Count > 0 && _schedule.Min is var first && first.At <= now)
        {
            Unschedule(first.Key, _peers[first.Key]); // every scheduled peer is in the table
            key = first.Key;
            return true;
        }

        key = default!; // not read when false
        return false;
    }

    private void Schedule(TKey key, Peer peer, TimeSpan? dueAt)
    {
        Unschedule(key, peer);
        if (dueAt is not { } time)
            return;
        peer.Scheduled = (time, _nextOrder++);
        _schedule.Add((time, peer.Scheduled.Value.Order, key));
    }

    private void Unschedule(TKey key, Peer peer)
    {
        if (peer.Scheduled is { } scheduled)
            _schedule.Remove((scheduled.At, scheduled.Order, key));
        peer.Scheduled = null;
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(_schedule.Count <= _peers.Count, "a peer is scheduled once");
        Invariant.Holds(_schedule.Count == 0 || _peers.GetValueOrDefault(_schedule.Min.Key)?.Scheduled == (_schedule.Min.At, _schedule.Min.Order));
    }

    private sealed class Peer
    {
        public TimeSpan EvaluatedAt { get; set; }

        public bool DependsOnRtt { get; set; }

        public bool IsDueImmediately { get; set; }

        public (TimeSpan At, long Order)? Scheduled { get; set; }
    }
}
