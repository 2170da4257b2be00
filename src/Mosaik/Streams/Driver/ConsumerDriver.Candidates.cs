using System.Collections.Concurrent;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>
/// Whom to subscribe to: one loop owns the table of candidates. Candidates are the peers
/// that list the stream; discovery reports them as changes of its index, the catalog is never scanned. Each is judged
/// when it appears and whenever the outcome may have changed; one that is eligible has a subscription, which reconnects by
/// itself.
/// </content>
internal sealed partial class ConsumerDriver<T>
{
    private static readonly TimeSpan TellingInterval = TimeSpan.FromSeconds(1);

    private readonly Dictionary<PeerId, IncomingSubscription<T>?> _candidates = [];
    private readonly ReevaluationCore<PeerId> _due = new();
    private readonly ConcurrentQueue<IncomingSubscription<T>> _unsuitable = [];
    private readonly Dictionary<PeerId, Task> _leaving = [];
    private readonly HashSet<PeerId> _mismatched = [];
    private readonly Signal _signal;
    private int _reevaluateAll;
    private TimeSpan _tellAt;
    private volatile bool _wasTaken;
    private bool _hasToldOfOwnNode;

    /// <summary>Whether the application or the network has asked it to stop.</summary>
    public bool IsStopping => _stop.IsCancellationRequested;

    /// <summary>Judges all candidates again.</summary>
    public void Reevaluate()
    {
        Volatile.Write(ref _reevaluateAll, 1);
        _signal.Set();
    }

    /// <summary>
    /// The round-trip time of a connection, asked for by the rules and unknown until now, has shown that the producer
    /// is not eligible. Called by its subscription, which has stopped.
    /// </summary>
    public void OnUnsuitable(IncomingSubscription<T> subscription)
    {
        _unsuitable.Enqueue(subscription);
        _signal.Set();
    }

    /// <summary>
    /// A subscription has waited for the application, which has taken something: producers are told, at most once a second.
    /// </summary>
    public void OnRoomMade()
    {
        if (!_wasTaken && Options.QueueFullMode == QueueFullMode.Wait)
        {
            _wasTaken = true;
            _signal.Set();
        }
    }

    private async Task RunAsync()
    {
        try
        {
            await FollowAsync().ConfigureAwait(false);
            foreach (var subscription in _candidates.Values)
                Leave(subscription);
            await Task.WhenAll(_leaving.Values).ConfigureAwait(false);
        }
        finally
        {
            Close(); // readers wait for it, whatever has failed
        }
    }

    private async Task FollowAsync()
    {
        using var stopping = Context.Stopping.UnsafeRegister(
            static self => ((ConsumerDriver<T>)self!).BeginStop(), this);
        using (var producers = Context.Discovery.FollowStream(StreamId, _signal, _alias))
        using (var mismatched = Options.Mismatch is { } other ? Context.Discovery.FollowStream(other.Id, _signal, null) : null)
        using (var rtts = Context.Discovery.FollowPeers(_signal))
        {
            try
            {
                LookAtOwnNode(rtts);
                while (!_stop.IsCancellationRequested)
                {
                    while (producers.TryTake(out var delta))
                        Apply(delta!, rtts); // there is one when TryTake returns true
                    while (mismatched is not null && mismatched.TryTake(out var delta))
                        ReportMismatch(delta!, Options.Mismatch!); // as above; it is followed only if there is one
                    JudgeDue(rtts);
                    if (producers.IsEnded)
                        break;
                    var next = TellTaken() is { } telling && !(_due.NextDue < telling) ? telling : _due.NextDue;
                    await _signal.WaitAsync(Context.TimeUntil(next), _stop.Token).ConfigureAwait(false);
                }
            }
            catch (OperationCanceledException)
            {
                // Disposed, or the network stops.
            }
        }
    }

    /// <summary>Tells producers what <see cref="OnRoomMade"/> noted, or when that is due.</summary>
    private TimeSpan? TellTaken()
    {
        if (!_wasTaken)
            return null;
        if (Context.Now < _tellAt)
            return _tellAt;
        _wasTaken = false;
        _tellAt = Context.Now + TellingInterval;
        foreach (var subscription in _candidates.Values)
            subscription?.TellTaken();
        return null;
    }

    private void JudgeDue(PeerFollower rtts)
    {
        while (rtts.TryTake(out var news))
            if (news.RttChanged)
                _due.OnRttChanged(news.PeerId);
        while (_unsuitable.TryDequeue(out var subscription))
        {
            // One that was replaced meanwhile is gone already.
            if (_candidates.TryGetValue(subscription.ProducerId, out var current) && current == subscription)
            {
                _candidates[subscription.ProducerId] = null;
                Leave(subscription);
            }
        }

        if (Interlocked.Exchange(ref _reevaluateAll, 0) != 0)
            _due.MarkAll();
        while (_due.TryTakeDue(Context.Now, out var id))
            Judge(id, contentChanged: false, restarted: false, rtts);
    }

    private void Apply(StreamPeerDelta delta, PeerFollower rtts)
    {
        switch (delta.Kind)
        {
            case StreamPeerDeltaKind.OwnEntryChanged:
                // What producers answer may depend on our tags and tickets: those that refused are asked again.
                foreach (var waiting in _candidates.Values)
                    waiting?.Trigger();
                LookAtOwnNode(rtts);
                break;
            case StreamPeerDeltaKind.Removed:
                if (_candidates.Remove(delta.PeerId, out var gone))
                    Leave(gone, Context.Options.DrainTimeout);
                _due.Forget(delta.PeerId);
                rtts.Unfollow(delta.PeerId);
                break;
            default:
                _candidates.TryAdd(delta.PeerId, null);
                Judge(delta.PeerId, delta.ContentChanged, delta.Restarted, rtts);
                break;
        }
    }

    /// <summary>Reports once, for as long as it lists the stream, a producer whose datums this consumer does not get because of their format.</summary>
    private void ReportMismatch(StreamPeerDelta delta, FormatMismatch mismatch)
    {
        if (delta.Kind == StreamPeerDeltaKind.Removed)
            _mismatched.Remove(delta.PeerId);
        if (delta.Kind == StreamPeerDeltaKind.OwnEntryChanged || delta.Entry is not { } entry || entry.Lists(StreamId) || !_mismatched.Add(delta.PeerId))
            return;
        StreamsLog.OtherFormat(Context.Logger, Name, delta.PeerId, mismatch.Theirs, mismatch.Ours);
        TellLoss(delta.PeerId, DatumLossCause.Undecodable, $"The producer uses the format {mismatch.Theirs}, and this consumer uses {mismatch.Ours}.");
    }

    /// <summary>The catalog has the others only: this node is a candidate while it lists the stream, if that is wanted.</summary>
    private void LookAtOwnNode(PeerFollower rtts)
    {
        if (_hasToldOfOwnNode || Options.Reading is not null)
            return;
        var own = Context.Discovery.Driver.Local.Entry;
        var isProduced = own.Lists(StreamId) || (_alias is { } alias && own.Lists(alias));
        if (Options.IncludeOwnNode)
        {
            var kind = isProduced ? StreamPeerDeltaKind.Current : StreamPeerDeltaKind.Removed;
            Apply(new StreamPeerDelta(kind, own.Id, own, ContentChanged: true, Restarted: false), rtts);
        }
        else if (isProduced)
        {
            _hasToldOfOwnNode = true;
            StreamsLog.NotFromOwnNode(Context.Logger, Name);
        }
    }

    /// <summary>Judges a candidate by its current entry and round-trip time, and acts on the outcome.</summary>
    private void Judge(PeerId id, bool contentChanged, bool restarted, PeerFollower rtts)
    {
        // Known, but hidden: farther away than this node allows. Not known: stale, its removal will be told.
        var peer = Context.Find(id);
        var isNear = id == Context.LocalId || Context.Discovery.Catalog.Get(id) is not null;
        var verdict = peer is null ? default : Rules.Judge(peer.Entry, peer.Rtt);
        var watchesRtt = verdict.AskedForRtt || Context.MaxRtt is not null;
        if (watchesRtt)
            rtts.Follow(id);
        else
            rtts.Unfollow(id);
        _due.Judged(id, Context.Now, watchesRtt, Context.MonotonicOf(verdict.Expiration));

        var subscription = _candidates[id];
        if (peer is not null && isNear && verdict.IsAllowed)
        {
            // A new run is mostly that of a new process, and the old connection is dead. But it may be the same one, whose clock
            // was set: then the entry says nothing new, and the connection answers.
            if (subscription is not null && (!restarted || (!contentChanged && !peer.Entry.IsPlain && subscription.TryAsk())))
            {
                subscription.Update(peer.Entry, contentChanged);
                return;
            }

            Leave(subscription);
            var previous = _leaving.GetValueOrDefault(id, Task.CompletedTask);
            var checksRtt = verdict.AskedForRtt && peer.Rtt is null;
            _candidates[id] = new IncomingSubscription<T>(this, peer.Entry, previous, checksRtt);
        }
        else if (subscription is not null)
        {
            _candidates[id] = null;
            Leave(subscription);
        }
    }

    /// <summary>
    /// Stops a subscription without waiting: a slow end must not delay the deltas of other producers. Its successor waits
    /// for it.
    /// </summary>
    /// <param name="subscription">The subscription; null = there is none.</param>
    /// <param name="patience">
    /// How long a connected one goes on. A producer that withdraws its stream sends what it has accepted before it
    /// closes, and its entry may arrive sooner than that.
    /// </param>
    private void Leave(IncomingSubscription<T>? subscription, TimeSpan patience = default)
    {
        if (subscription is null)
            return;
        foreach (var (id, end) in _leaving)
            if (end.IsCompletedSuccessfully)
                _leaving.Remove(id);
        _leaving[subscription.ProducerId] = subscription.LeaveAsync(patience, _stop.Token); // ends after its predecessor
    }
}
