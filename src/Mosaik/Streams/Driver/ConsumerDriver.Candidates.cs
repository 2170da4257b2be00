using System.Collections.Concurrent;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>
/// The loop that selects a consumer's producers. A candidate is a peer whose peer entry (its gossiped record) advertises the stream. A
/// candidate that passes the application's access rules is eligible, and gets a subscription, which reconnects automatically. With
/// MaxProducers, only the selected candidates get a subscription.
/// <para>Discovery reports changes through queues, called feeds, so the catalog is never scanned.
/// Each iteration reads the feeds, evaluates the rules for each candidate whose entry, round-trip time (RTT) or credentials may have
/// changed, and sleeps until more work is due.</para>
/// <para>If the stream uses its type's default id, and Rust derives another id for that type, that id (<c>_alias</c>) is watched too.</para>
/// </content>
internal sealed partial class ConsumerDriver<T>
{
    private static readonly TimeSpan ProgressReportInterval = TimeSpan.FromSeconds(1);

    // The subscription is null while the candidate is ineligible.
    private readonly Dictionary<PeerId, IncomingSubscription<T>?> _candidates = [];
    private readonly ReevaluationCore<PeerId> _reevaluations = new(); // when each candidate must be evaluated again
    private readonly ConcurrentQueue<IncomingSubscription<T>> _ineligibleSubscriptions = [];
    private readonly Dictionary<PeerId, Task> _stopTasks = [];
    private readonly Signal _signal;
    private int _reevaluateAll;
    private TimeSpan _nextReportAt;
    private volatile bool _hasUnreportedProgress;
    private bool _hasLoggedLocalProducer;
    private bool _hasRejectedWithdrawnProducer;

    /// <summary>Whether the application or the network has asked the consumer to stop.</summary>
    public bool IsStopping => _stop.IsCancellationRequested;

    /// <summary>Schedules all candidates for re-evaluation.</summary>
    public void Reevaluate()
    {
        Volatile.Write(ref _reevaluateAll, 1);
        _signal.Set();
    }

    /// <summary>Called by a subscription that has stopped because its first round-trip time measurement made the producer ineligible.</summary>
    public void OnIneligible(IncomingSubscription<T> subscription)
    {
        _ineligibleSubscriptions.Enqueue(subscription);
        _signal.Set();
    }

    /// <summary>
    /// Called when the application frees queue space that a subscription was waiting for. Schedules a progress report, which shows the
    /// producers that the application is still reading. Reports are sent at most once a second.
    /// </summary>
    public void OnQueueSpaceFreed()
    {
        if (!_hasUnreportedProgress && Options.QueueFullMode == QueueFullMode.Wait)
        {
            _hasUnreportedProgress = true;
            _signal.Set();
        }
    }

    private async Task RunAsync()
    {
        try
        {
            await TrackProducersAsync().ConfigureAwait(false);
            foreach (var subscription in _candidates.Values)
                StopSubscription(subscription);
            await Task.WhenAll(_stopTasks.Values.Concat(_probes)).ConfigureAwait(false);
        }
        finally
        {
            Close(); // readers wait for the close, so it must run even after a failure
        }
    }

    private async Task TrackProducersAsync()
    {
        using var stopRegistration = Context.StoppingToken.UnsafeRegister(
            static self => ((ConsumerDriver<T>)self!).BeginStop(), this);

        // A stream's id depends on its serialization format, so a producer with the wrong format would go unnoticed. Options.Mismatch has
        // the id that such a producer would advertise. If one appears, the guard reports it to the node's readiness check.
        using var formatGuard = Options.Mismatch is { } mismatch ? new FormatGuard(Context, StreamId, mismatch) : null;
        using var producerFeed = Context.Discovery.SubscribeToProducers(StreamId, _signal, _alias, AdoptableId);
        using var mismatchFeed = Options.Mismatch is { } otherFormat ? Context.Discovery.SubscribeToProducers(otherFormat.Id, _signal) : null;
        using var rttFeed = Context.Discovery.CreatePeerSubscription(_signal);
        try
        {
            EvaluateLocalNode(rttFeed);
            while (!_stop.IsCancellationRequested)
            {
                UpdateRepublishing(formatGuard, rttFeed);
                while (producerFeed.TryTake(out var delta))
                    ApplyDelta(delta!, rttFeed); // not null if TryTake succeeds
                while (mismatchFeed is not null && mismatchFeed.TryTake(out var delta))
                    ReportMismatch(delta!, Options.Mismatch!, formatGuard!); // this feed exists only if Mismatch is set
                ReportBothFormats();
                RunDueEvaluations(rttFeed);
                if (producerFeed.IsCompleted)
                    break;
                var wakeAt = TimeMath.Earliest(SelectProducers(rttFeed), TimeMath.Earliest(ReportProgress(), _reevaluations.NextDueAt));
                wakeAt = TimeMath.Earliest(wakeAt, TimeMath.Earliest(CompleteWithdrawals(rttFeed), ReportWaits()));
                UpdateKeyHashing();
                await _signal.WaitAsync(Context.GetTimeUntil(wakeAt), _stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The consumer was disposed, or the network is stopping.
        }
    }

    /// <summary>Reports pending read progress to the producers. If it is too early, returns the time at which the report is due.</summary>
    private TimeSpan? ReportProgress()
    {
        if (!_hasUnreportedProgress)
            return null;
        if (Context.Now < _nextReportAt)
            return _nextReportAt;
        _hasUnreportedProgress = false;
        _nextReportAt = Context.Now + ProgressReportInterval;
        foreach (var subscription in _candidates.Values)
            subscription?.ReportProgress();
        return null;
    }

    private void RunDueEvaluations(PeerUpdateSubscription rttFeed)
    {
        while (rttFeed.TryTake(out var update))
            if (update.RttChanged)
                _reevaluations.OnRttChanged(update.PeerId);
        while (_ineligibleSubscriptions.TryDequeue(out var subscription))
        {
            // A subscription that was replaced meanwhile has already been stopped.
            if (_candidates.TryGetValue(subscription.ProducerId, out var current) && current == subscription)
            {
                _selection?.Remove(subscription.ProducerId, Context.Now);
                _rejectedProducers[subscription.ProducerId] = "has a round-trip time that SubscribeIf or MaxRtt does not allow";
                Unsubscribe(subscription.ProducerId, TimeSpan.Zero);
            }
        }

        if (Interlocked.Exchange(ref _reevaluateAll, 0) != 0)
        {
            _reevaluations.MarkAllDue();

            // A current producer learns of a changed result from the subscription, but the node of a withdrawn producer would not.
            if (_hasRejectedWithdrawnProducer && IsAdvertised)
                Context.Consumers.OnRulesChanged(StreamId);
            _hasRejectedWithdrawnProducer = false;
        }

        while (_reevaluations.TryTakeDue(Context.Now, out var id))
            Evaluate(id, contentChanged: false, restarted: false, rttFeed);
    }

    private void ApplyDelta(StreamPeerDelta delta, PeerUpdateSubscription rttFeed)
    {
        switch (delta.Kind)
        {
            case StreamPeerDeltaKind.OwnEntryChanged:
                // This node's tags or credentials may have changed, so producers that refused it may now accept it. Retry them.
                foreach (var subscription in _candidates.Values)
                    subscription?.TriggerRetry();
                EvaluateLocalNode(rttFeed);
                break;
            case StreamPeerDeltaKind.Removed:
                OnWithdrawn(delta.PeerId, rttFeed);
                break;
            default:
                _candidates.TryAdd(delta.PeerId, null);
                Evaluate(delta.PeerId, delta.ContentChanged, HasRestarted(delta), rttFeed);
                break;
        }
    }

    /// <summary>
    /// Treats this node as a candidate while it produces the stream, if IncludeOwnNode is set. Otherwise, logs once that the local producer
    /// is ignored. This node needs separate handling because discovery reports only other nodes.
    /// </summary>
    private void EvaluateLocalNode(PeerUpdateSubscription rttFeed)
    {
        var isBroadcast = Options.ReceiveHooks is not null; // only a broadcast sets hooks
        if (_hasLoggedLocalProducer || isBroadcast)
            return;
        var localEntry = Context.Discovery.Driver.Local.Entry;
        var isProduced = localEntry.HasStream(GetRequestedStreamId(localEntry));
        if (Options.IncludeOwnNode)
        {
            var kind = isProduced ? StreamPeerDeltaKind.AddedOrUpdated : StreamPeerDeltaKind.Removed;
            ApplyDelta(new StreamPeerDelta(kind, localEntry.Id, localEntry, ContentChanged: true, Restarted: false), rttFeed);
        }
        else if (isProduced)
        {
            _hasLoggedLocalProducer = true;
            Context.IgnoredLocalStreams[this] = GetRequestedStreamId(localEntry);
            StreamsLog.LocalProducerIgnored(Context.Logger, Name);
        }
    }

    /// <summary>Evaluates a candidate's current peer entry and round-trip time, and starts, updates or stops its subscription.</summary>
    private void Evaluate(PeerId id, bool contentChanged, bool restarted, PeerUpdateSubscription rttFeed)
    {
        var peer = Context.FindPeer(id); // null if the peer's entry is stale, in which case discovery will report its removal
        var isWithinRttLimit = id == Context.LocalId || Context.Discovery.Catalog.Get(id) is not null; // Get hides peers beyond the limit
        var verdict = peer is null || HasUnreadableFormat(peer.Entry) ? default : Rules.Evaluate(peer.Entry, peer.Rtt);
        var watchesRtt = verdict.DependsOnRtt || Context.MaxRtt is not null;
        if (watchesRtt)
            rttFeed.Subscribe(id);
        else
            rttFeed.Unsubscribe(id);
        _reevaluations.OnEvaluated(id, Context.Now, watchesRtt, Context.ToMonotonicTime(verdict.Expiration));

        if (peer is null || (isWithinRttLimit && verdict.IsAllowed))
        {
            _rejectedProducers.TryRemove(id, out _);
        }
        else
        {
            _rejectedProducers[id] = isWithinRttLimit ? "is not allowed by this consumer's SubscribeIf or Tickets" : "exceeds MaxRtt";
            ForgetGap(id);
        }

        var subscription = _candidates[id];
        if (UpdateSelection(id, isWithinRttLimit && verdict.IsAllowed ? peer?.Entry : null) && peer is not null)
        {
            // A restart of the producer leaves the old connection dead, so it needs a new subscription. But a clock jump also looks like
            // a restart. If a .NET producer's entry is otherwise unchanged, keep the subscription and test its connection instead.
            if (subscription is not null && (!restarted || (!contentChanged && !peer.Entry.IsRustPeer && subscription.TryStartLivenessCheck())))
            {
                subscription.Update(peer.Entry, contentChanged);
                return;
            }

            StopSubscription(subscription);
            var previousStopTask = _stopTasks.GetValueOrDefault(id, Task.CompletedTask);
            var needsRttCheck = verdict.DependsOnRtt && peer.Rtt is null; // the subscription measures the RTT, and may then call OnIneligible
            _candidates[id] = new IncomingSubscription<T>(this, peer.Entry, previousStopTask, needsRttCheck);
        }
        else
        {
            Unsubscribe(id, TimeSpan.Zero);
        }
    }

    private void Unsubscribe(PeerId id, TimeSpan gracePeriod)
    {
        StopSubscription(_candidates[id], gracePeriod);
        _candidates[id] = null;
    }

    /// <summary>
    /// Stops a subscription in the background, so that a slow close does not delay updates for other producers. The next subscription to
    /// the same producer waits until this subscription has stopped.
    /// </summary>
    /// <param name="subscription">The subscription, or null to do nothing.</param>
    /// <param name="gracePeriod">
    /// How long a connected subscription keeps receiving. A producer that withdraws its stream still sends the messages that it has queued,
    /// and the withdrawal may arrive before those messages.
    /// </param>
    private void StopSubscription(IncomingSubscription<T>? subscription, TimeSpan gracePeriod = default)
    {
        if (subscription is null)
            return;
        foreach (var (id, task) in _stopTasks)
            if (task.IsCompletedSuccessfully)
                _stopTasks.Remove(id);

        // Overwriting an earlier stop task is safe, because this subscription itself waits for that task.
        _stopTasks[subscription.ProducerId] = subscription.StopGracefullyAsync(gracePeriod, _stop.Token);
    }
}
