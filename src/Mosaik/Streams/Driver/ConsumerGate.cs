using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>Authorizes the consumers of a stream's producer, both when they subscribe and whenever the result may have changed.</summary>
/// <remarks>
/// <para>The rules consist of a predicate and required tickets (credentials). They examine the peer entry: the description that the consumer's
/// node publishes in the catalog (the membership list). Rules are user code, so they run without a lock, and never on the data path.</para>
/// <para>A subscribed peer is re-evaluated when its entry changes or a ticket expires. If a rule reads the round-trip time, a change of that
/// time also triggers a re-evaluation. If the peer is then rejected, the <c>revoke</c> callback closes its subscriptions.</para>
/// <para>For each subscription, call <see cref="TryEnter"/>. If it succeeds, register the subscription, check <see cref="IsRevoked"/>, and call
/// <see cref="Leave"/> when the subscription closes.</para>
/// </remarks>
internal sealed class ConsumerGate
{
    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly PeerRules _rules;
    private readonly Action<PeerId> _revoke;
    private readonly Signal _signal;
    private readonly PeerUpdateSubscription _peerUpdates;
    private readonly ReevaluationCore<PeerId> _reevaluations = new();
    private readonly Dictionary<PeerId, TrackedPeer> _peers = [];
    private readonly Task _loop;
    private bool _isStopped;

    /// <summary>Starts the re-evaluation loop. Create a gate only if the rules are not empty.</summary>
    public ConsumerGate(StreamContext context, PeerRules rules, Action<PeerId> revoke)
    {
        _context = context;
        _rules = rules;
        _revoke = revoke;
        _signal = new Signal(context.Scheduler, context.TimeProvider);
        _peerUpdates = context.Discovery.CreatePeerSubscription(_signal);
        _loop = context.Scheduler.Start(RunAsync);
    }

    /// <summary>Returns whether a peer may subscribe. If so, the gate tracks it until <see cref="Leave"/>.</summary>
    public bool TryEnter(PeerInfo peer)
    {
        lock (_lock)
        {
            if (_peers.TryGetValue(peer.Id, out var trackedPeer))
                trackedPeer.SubscriptionCount++;
            else
                _peers[peer.Id] = new TrackedPeer { Entry = peer.Entry, SubscriptionCount = 1 };
        }

        _peerUpdates.Subscribe(peer.Id); // subscribe before reading the entry, so that no update is missed
        if (Evaluate(peer.Id, _context.FindPeer(peer.Id)?.Entry ?? peer.Entry, peer.Rtt))
            return true;
        lock (_lock)
            _reevaluations.MarkDue(peer.Id); // the rejection also applies to the peer's existing subscriptions
        _signal.Set();
        Leave(peer.Id);
        return false;
    }

    /// <summary>Returns whether the peer's authorization was revoked since <see cref="TryEnter"/>.</summary>
    public bool IsRevoked(PeerId id)
    {
        lock (_lock)
            return _peers.TryGetValue(id, out var trackedPeer) && trackedPeer.IsRevoked;
    }

    /// <summary>Called when one of the peer's subscriptions closes.</summary>
    public void Leave(PeerId id)
    {
        lock (_lock)
        {
            if (!_peers.TryGetValue(id, out var trackedPeer) || --trackedPeer.SubscriptionCount > 0)
                return;
            _peers.Remove(id);
            _reevaluations.Remove(id);
            _peerUpdates.Unsubscribe(id);
        }
    }

    /// <summary>Re-evaluates all peers, for rules that depend on state that the gate cannot observe.</summary>
    public void ReevaluateAll()
    {
        lock (_lock)
            _reevaluations.MarkAllDue();
        _signal.Set();
    }

    public async ValueTask StopAsync()
    {
        Volatile.Write(ref _isStopped, true);
        _signal.Set();
        await _loop.ConfigureAwait(false);
    }

    private async Task RunAsync()
    {
        using (_peerUpdates)
        {
            while (!Volatile.Read(ref _isStopped))
            {
                ApplyUpdates();
                while (TakeDuePeer() is { } duePeer)
                {
                    var currentRtt = _context.Discovery.PreviewSmoothedRtt(duePeer.Id, sample: null);
                    if (!Evaluate(duePeer.Id, duePeer.Entry, currentRtt))
                        _revoke(duePeer.Id);
                }

                await _signal.WaitAsync(GetTimeUntilNextEvaluation()).ConfigureAwait(false);
            }
        }
    }

    private void ApplyUpdates()
    {
        while (_peerUpdates.TryTake(out var update))
        {
            lock (_lock)
            {
                if (!_peers.TryGetValue(update.PeerId, out var trackedPeer))
                    continue;
                if (update.Entry is not null)
                {
                    trackedPeer.Entry = update.Entry;
                    _reevaluations.MarkDue(update.PeerId);
                }

                if (update.RttChanged)
                    _reevaluations.OnRttChanged(update.PeerId);
            }
        }
    }

    private (PeerId Id, PeerEntry Entry)? TakeDuePeer()
    {
        lock (_lock)
            return _reevaluations.TryTakeDue(_context.Now, out var id) ? (id, _peers[id].Entry) : null; // only tracked peers become due
    }

    private TimeSpan GetTimeUntilNextEvaluation()
    {
        lock (_lock)
            return _context.GetTimeUntil(_reevaluations.NextDueAt);
    }

    private bool Evaluate(PeerId id, PeerEntry entry, TimeSpan? rtt)
    {
        var verdict = _rules.Evaluate(entry, rtt);
        lock (_lock)
        {
            if (!_peers.TryGetValue(id, out var trackedPeer))
                return verdict.IsAllowed;
            trackedPeer.IsRevoked = !verdict.IsAllowed;
            _reevaluations.OnEvaluated(id, _context.Now, verdict.DependsOnRtt, _context.ToMonotonicTime(verdict.Expiration));
            if (trackedPeer.Entry.IsNewerThan(entry))
                _reevaluations.MarkDue(id); // a newer entry arrived during the evaluation
        }

        _signal.Set(); // a ticket may expire before the loop's next deadline
        return verdict.IsAllowed;
    }

    private sealed class TrackedPeer
    {
        /// <summary>The newest known peer entry. It is retained if the peer leaves the catalog.</summary>
        public required PeerEntry Entry { get; set; }

        public int SubscriptionCount { get; set; }

        public bool IsRevoked { get; set; }
    }
}
