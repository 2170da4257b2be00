using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>Authorizes the consumers of a producer, both when they subscribe and whenever the result may have changed.</summary>
/// <remarks>
/// <para>A subscribed peer is re-evaluated when its peer entry changes or a ticket expires. If a rule reads the round-trip time, a change
/// of that time also triggers a re-evaluation. A peer that leaves the catalog is evaluated against its last known entry. Rules are user
/// code, so they run without a lock, in this class's loop or the new subscription's task, and never on the data path.</para> <para>For each
/// subscription, call <see cref="Enter"/>. If it succeeds, register the subscription, check <see cref="IsRevoked"/>, and call
/// <see cref="Leave"/> when the subscription closes.</para>
/// </remarks>
internal sealed class ConsumerGate
{
    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly PeerRules _rules;
    private readonly Action<PeerId> _revoke;
    private readonly Signal _signal;
    private readonly PeerFollower _follower;
    private readonly ReevaluationCore<PeerId> _due = new();
    private readonly Dictionary<PeerId, TrackedPeer> _peers = [];
    private readonly Task _loop;
    private bool _stopped;

    /// <summary>Starts the re-evaluation loop. Create a gate only if the rules are not empty.</summary>
    public ConsumerGate(StreamContext context, PeerRules rules, Action<PeerId> revoke)
    {
        _context = context;
        _rules = rules;
        _revoke = revoke;
        _signal = new Signal(context.Scheduler, context.TimeProvider);
        _follower = context.Discovery.FollowPeers(_signal);
        _loop = context.Scheduler.Start(RunAsync);
    }

    /// <summary>Returns whether a peer may subscribe. If so, the gate tracks it until <see cref="Leave"/>.</summary>
    public bool Enter(PeerInfo peer)
    {
        lock (_lock)
        {
            if (_peers.TryGetValue(peer.Id, out var tracked))
                tracked.Subscriptions++;
            else
                _peers[peer.Id] = new TrackedPeer { Entry = peer.Entry, Subscriptions = 1 };
        }

        _follower.Follow(peer.Id); // subscribe before reading the entry, so that no update is missed
        if (Evaluate(peer.Id, _context.Find(peer.Id)?.Entry ?? peer.Entry, peer.Rtt))
            return true;
        lock (_lock)
            _due.Mark(peer.Id); // the rejection also applies to the peer's existing subscriptions
        _signal.Set();
        Leave(peer.Id);
        return false;
    }

    /// <summary>Returns whether the peer's authorization was revoked since <see cref="Enter"/>.</summary>
    public bool IsRevoked(PeerId id)
    {
        lock (_lock)
            return _peers.TryGetValue(id, out var tracked) && tracked.IsRevoked;
    }

    /// <summary>Called when one of the peer's subscriptions closes.</summary>
    public void Leave(PeerId id)
    {
        lock (_lock)
        {
            if (!_peers.TryGetValue(id, out var tracked) || --tracked.Subscriptions > 0)
                return;
            _peers.Remove(id);
            _due.Remove(id);
            _follower.Unfollow(id);
        }
    }

    /// <summary>Re-evaluates all peers, for rules that depend on state that the gate cannot observe.</summary>
    public void ReevaluateAll()
    {
        lock (_lock)
            _due.MarkAll();
        _signal.Set();
    }

    public async ValueTask StopAsync()
    {
        Volatile.Write(ref _stopped, true);
        _signal.Set();
        await _loop.ConfigureAwait(false);
    }

    private async Task RunAsync()
    {
        using (_follower)
        {
            while (!Volatile.Read(ref _stopped))
            {
                ApplyUpdates();
                while (TakeDue() is { } due)
                {
                    if (!Evaluate(due.Id, due.Entry, _context.Discovery.RttWith(due.Id, sample: null)))
                        _revoke(due.Id);
                }

                await _signal.WaitAsync(TimeToNext()).ConfigureAwait(false);
            }
        }
    }

    private void ApplyUpdates()
    {
        while (_follower.TryTake(out var update))
        {
            lock (_lock)
            {
                if (!_peers.TryGetValue(update.PeerId, out var tracked))
                    continue;
                if (update.Entry is not null)
                {
                    tracked.Entry = update.Entry;
                    _due.Mark(update.PeerId);
                }

                if (update.RttChanged)
                    _due.OnRttChanged(update.PeerId);
            }
        }
    }

    private (PeerId Id, PeerEntry Entry)? TakeDue()
    {
        lock (_lock)
            return _due.TryTakeDue(_context.Now, out var id) ? (id, _peers[id].Entry) : null; // only tracked peers become due
    }

    private TimeSpan TimeToNext()
    {
        lock (_lock)
            return _context.TimeUntil(_due.NextDue);
    }

    private bool Evaluate(PeerId id, PeerEntry entry, TimeSpan? rtt)
    {
        var verdict = _rules.Evaluate(entry, rtt);
        lock (_lock)
        {
            if (!_peers.TryGetValue(id, out var tracked))
                return verdict.IsAllowed;
            tracked.IsRevoked = !verdict.IsAllowed;
            _due.OnEvaluated(id, _context.Now, verdict.DependsOnRtt, _context.ToMonotonicTime(verdict.Expiration));
            if (tracked.Entry.IsNewerThan(entry))
                _due.Mark(id); // a newer entry arrived during the evaluation
        }

        _signal.Set(); // a ticket may expire before the loop's next deadline
        return verdict.IsAllowed;
    }

    private sealed class TrackedPeer
    {
        /// <summary>The newest known peer entry. It is retained if the peer leaves the catalog.</summary>
        public required PeerEntry Entry { get; set; }

        public int Subscriptions { get; set; }

        public bool IsRevoked { get; set; }
    }
}
