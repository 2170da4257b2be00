using System.Diagnostics;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The implementation of one produced stream, which fans messages out to its subscriptions. All producer handles on the node share it.
/// </summary>
/// <remarks>
/// <para>Each subscription has a queue of unsent messages (its backlog), and a writer loop (<see cref="OutgoingSubscription{T}"/>) that sends
/// them in batches. A sender encodes its message on its own thread, and adds it to the backlogs under the lock. It then wakes the idle
/// writers, and may write one batch itself (an inline write). <see cref="FanOutCore"/> decides which backlogs get the message.</para>
/// <para>When the backlogs are full, senders wait in the FIFO send queue. Whichever thread frees space processes that queue.</para>
/// <para>The public API calls a subscription a "channel". The producer is online, and accepts messages, while its channels meet a
/// condition: by default, that one is connected.</para>
/// <para>The driver starts with one handle. To close it, call <see cref="MarkClosed"/> and then <see cref="CloseAsync"/>, once each.</para>
/// <para>Lock order: the channel set's lock, then <see cref="_lock"/>. Do not await or run user callbacks under the lock.</para>
/// </remarks>
internal sealed partial class ProducerDriver<T> : ProducerDriver
{
    /// <summary>The interval at which the failure detector is asked about the consumers, while they block the writes or a drain.</summary>
    private static readonly TimeSpan PeerCheckInterval = TimeSpan.FromMilliseconds(250);

    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly ProducerOptions<T> _options;
    private readonly IDatumCodec<T> _codec;
    private readonly int _maxMessageBytes;
    private readonly ulong _session;
    private readonly bool _isOnlineWithoutConsumers;
    private readonly ChannelCounter _onlineCounter; // counts the channels that match the online condition
    private readonly ConditionSource _onlineSource; // wakes the callers that wait for the producer to go online or offline
    private readonly FanOutCore _core;
    private readonly CriteriaTable<T> _filters = new(); // the consumers' message filters, which the public API calls criteria
    private readonly PeerRules _rules;
    private readonly ConsumerGate? _authorizationGate; // rechecks each consumer from TryEnter until Leave; null if all are allowed
    private readonly LogLimiter _logLimiter;
    private readonly LinkedList<PendingSend<T>> _sendQueue = [];
    private readonly List<OutgoingSubscription<T>> _subscriptions = [];
    private readonly Signal _backgroundLoopSignal;
    private readonly Completion _whenClosed;
    private readonly Task _backgroundLoop;

    private volatile bool _isOnline;
    private volatile bool _isClosed;
    private int _handleCount = 1;
    private long _acceptedCount;
    private TimeSpan? _nextCheckAt; // when the background loop wakes by itself
    private (long Messages, long Bytes, long Missed) _closedSubscriptionTotals;

    /// <summary>Creates a stream with one open handle. <paramref name="alias"/> is the stream's id for Rust consumers, if it differs.</summary>
    public ProducerDriver(StreamContext context, StreamId streamId, StreamId? alias, ProducerOptions<T> options)
        : base(streamId, alias, typeof(T))
    {
        _context = context;
        _options = options;
        _codec = StreamContext.GetCodecOrDefault(options.Codec);
        _maxMessageBytes = options.MaxDatumBytes ?? context.Options.MaxDatumBytes;
        _binary = BinaryCodec<T>.TryCreate(_codec, _maxMessageBytes);
        _writeCodec = ReadCodec;
        _core = new FanOutCore(options.BufferSize, options.MaxBufferedBytes, options.Lagging, options.StallTimeout);
        _backgroundLoopSignal = new Signal(context.Scheduler, context.TimeProvider);
        _whenClosed = new Completion(context.Scheduler);
        Labels = context.Metrics.CreateLabels(streamId);
        _waits = new WaitLog(context.TimeProvider, context.Logger);
        (Channels, _onlineSource) = context.CreateConditions(Name, "consumer", _waits, DescribeMissingConsumers);
        EntryTracker = new ConsumerEntryTracker(context, Channels, _backgroundLoopSignal);
        _logLimiter = new LogLimiter(context.TimeProvider, TimeSpan.FromMinutes(1));
        var defaultCondition = new ChannelCondition(Channels);
        _onlineCounter = (options.OnlineWhen?.Invoke(defaultCondition) ?? defaultCondition).CreateCounter();
        _isOnlineWithoutConsumers = _onlineCounter.IsMet;
        _session = options.Framing is null ? context.Random.NextUInt64() : 0;
        When = new StreamWhen(Channels, _onlineSource);
        _participants = CreateParticipants();
        _consumersArrived = new Completion(context.Scheduler);
        Channels.Observe(_onlineCounter, OnChannelsChanged);
        _rules = new PeerRules(context, Name, options.AcceptIf, options.Tickets);
        _authorizationGate = _rules.IsEmpty ? null : new ConsumerGate(context, _rules, Revoke);
        context.Metrics.InitializeProducerSeries(streamId, Labels); // after everything that can throw
        if (options.Framing is null)
            context.HasProducers = true;
        _backgroundLoop = context.Scheduler.Start(RunBackgroundLoopAsync);
    }

    /// <summary>The message type that is shown in tracing spans and status reports.</summary>
    public Type DisplayedType => _options.Framing?.MessageType ?? typeof(T);

    public override StreamTrafficCounters Counters
    {
        get
        {
            lock (_lock)
            {
                var (messageCount, bytes, missedCount) = _closedSubscriptionTotals;
                foreach (var subscription in _subscriptions)
                    (messageCount, bytes, missedCount) = subscription.AddToTotals(messageCount, bytes, missedCount);
                foreach (var member in _memberLinks.Values)
                    (messageCount, bytes) = (messageCount + member.Channel.Datums, bytes + member.Channel.Bytes);
                return new(StreamId, DisplayedType, IsProducer: true, Channels.ConnectedCount, messageCount, bytes, missedCount)
                {
                    IsBroadcast = _options.Framing is not null,
                };
            }
        }
    }

    public override bool IsBroadcast => _options.Framing is not null;

    public ChannelSet Channels { get; }

    public bool IsOnline => _isOnline;

    /// <summary>Tracks the consumers' peer entries for channel conditions.</summary>
    internal ConsumerEntryTracker EntryTracker { get; }

    internal TagList Labels { get; }

    internal StreamContext Context => _context;

    /// <summary>The conditions that the application can await, such as being online.</summary>
    public StreamWhen When { get; }

    public ProducerOptions<T> Options => _options;

    /// <summary>Adds a handle. Returns false if the last handle has already been closed.</summary>
    public bool TryOpenHandle()
    {
        lock (_lock)
        {
            if (_isClosed || _handleCount == 0)
                return false;
            _handleCount++;
            return true;
        }
    }

    /// <summary>Removes a handle. Returns true if it was the last.</summary>
    public bool CloseHandle()
    {
        lock (_lock)
            return --_handleCount == 0;
    }

    // Serves one consumer until its subscription closes, or refuses it.
    public override async Task ServeAsync(Link link, PeerInfo peer, StreamId requestedStreamId, Criteria criteria, ConsumerHints hints)
    {
        CriteriaMatcher<T>? matcher = null;
        var refusal = ConsumerCount >= _options.MaxConsumers ? CloseCode.NoCapacity : CompileFilter(criteria, out matcher);
        if (refusal is null && _authorizationGate is not null && !_authorizationGate.TryEnter(peer))
            refusal = CloseCode.NotAllowed;
        refusal ??= await ServeAuthorizedAsync(link, peer.Entry, requestedStreamId, criteria, matcher, hints).ConfigureAwait(false);
        if (refusal is { } code)
            await RefuseAsync(link, code).ConfigureAwait(false);
    }

    private async Task RefuseAsync(Link link, CloseCode code)
    {
        lock (_lock)
            _lastRefusal = (link.RemoteId, code);
        _participants?.OnAnswered(link.RemoteId);
        if (code == CloseCode.StreamNotFound) // the producer has closed during the handshake, and its successor may already exist
        {
            _context.HasRefusedMissingStream = true;
            _context.Discovery.Driver.AnnounceStreamsAgain();
        }

        _context.Metrics.OnSubscriptionRejected(Labels);
        if (_context.LogLimiter.ShouldLog(code.Name, out var suppressed))
            StreamsLog.ConsumerRefused(_context.Logger, Name, link.RemoteId, code, suppressed);
        await link.CloseAsync(code).ConfigureAwait(false);
    }

    /// <summary>Checks again whether the current consumers are authorized.</summary>
    public void Reevaluate() => _authorizationGate?.ReevaluateAll();

    /// <summary>Whether messages in the send queue were discarded when the stream or a handle was closed.</summary>
    public bool HasDiscardedMessages { get; private set; }

    /// <summary>Whether the last handle was disposed or the network has stopped.</summary>
    public bool IsClosed => _isClosed;

    /// <summary>Completes when a closed stream has drained and all its links are closed.</summary>
    public ValueTask WhenClosedAsync() => _whenClosed.WaitAsync();

    public ChannelClosedException CreateClosedException() =>
        StreamClosedException.CreateChannelClosedException(StreamId, Name, _context.IsStopping, _context.GetFailure());

    /// <summary>Waits until the current consumers have acknowledged all messages accepted before the call.</summary>
    public async ValueTask FlushAsync(CancellationToken cancellationToken)
    {
        List<(OutgoingSubscription<T> Subscription, Completion? Written)> waits = [];
        List<SharedFlush>? sharedWaits;
        lock (_lock)
        {
            sharedWaits = BeginSharedFlush();

            // An observer delays a flush only if the stream would otherwise have nobody to write for.
            var skipsObservers = _isOnlineWithoutConsumers || _shared.Length > 0 || _subscriptions.Exists(static s => !s.IsObserver);
            foreach (var subscription in _subscriptions.Where(s => !(s.IsObserver && skipsObservers)))
            {
                var backlog = subscription.Backlog;
                waits.Add((subscription, backlog.Count > 0 ? subscription.Flushes.GetOrAddWaiter(backlog.TotalEnqueued) : null));
            }
        }

        IDisposable? watch = null;
        OutgoingSubscription<T>? awaited = null;
        try
        {
            foreach (var (subscription, written) in waits)
            {
                awaited = subscription;
                var flush = FlushSubscriptionAsync(subscription, written, cancellationToken);
                if (!flush.IsCompleted)
                    watch ??= _waits.Watch(() => _waits.Report(LogLevel.Warning, () => DescribeFlush(awaited)));
                await flush.ConfigureAwait(false);
            }
        }
        finally
        {
            watch?.Dispose();
        }

        if (sharedWaits is not null)
            await FlushSharedAsync(sharedWaits, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Stops accepting messages, and fails the sends that are still in the send queue.</summary>
    public override void MarkClosed()
    {
        List<PendingSend<T>> pendingSends = [];
        lock (_lock)
        {
            if (_isClosed)
                return;
            _isClosed = true;
            _isOnline = false;
            _onlineSource.Set(false);
            _onlineSource.Fail(CreateClosedException);
            StopWatchingWrites();
            HasDiscardedMessages |= _sendQueue.Count > 0;
            while (_sendQueue.First is { } first)
                pendingSends.Add(Withdraw(first.Value));
        }

        ReleaseSubscriptions();
        foreach (var pending in pendingSends)
            pending.Fail(CreateClosedException());
    }

    public override async Task CloseAsync(Action stopAdvertising)
    {
        try
        {
            await (_sharingLoop is null ? DrainAsync() : Task.WhenAll(DrainAsync(), DrainSharedAsync())).ConfigureAwait(false);
            stopAdvertising();
        }
        finally
        {
            await StopAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Fills the next batch for a subscription's writer.</summary>
    internal int TakeBatch(Backlog backlog, int maxBytes)
    {
        lock (_lock)
            return backlog.TakeBatch(maxBytes);
    }

    /// <summary>Marks a writer as stopped. Returns false while a sender is writing inline.</summary>
    internal bool TryStopWriter(Backlog backlog)
    {
        lock (_lock)
            return backlog.TryStopWriter();
    }

    /// <summary>Called when the transport has accepted a batch, which may free space for queued sends.</summary>
    /// <returns>True if the subscription has more messages to write.</returns>
    internal bool OnBatchWritten(OutgoingSubscription<T> subscription)
    {
        bool hasMore, hasQueuedSends;
        long droppedCount;
        lock (_lock)
        {
            hasMore = _core.OnBatchWritten(subscription.Backlog, _context.Now);
            subscription.Flushes.OnWritten(subscription.Backlog.TotalEnqueued - subscription.Backlog.Count);
            hasQueuedSends = _sendQueue.Count > 0;
            droppedCount = subscription.Backlog.DropsOldest ? subscription.UpdateDropped() : 0;
        }

        if (droppedCount > 0)
            _context.Metrics.RecordDroppedByProducer(Labels, droppedCount);
        if (hasQueuedSends)
            ProcessSendQueue();
        return hasMore;
    }

    /// <summary>Records that the consumer's application is reading, or that the transport accepted part of a large message.</summary>
    internal void OnConsumerProgress(OutgoingSubscription<T> subscription)
    {
        lock (_lock)
            _core.OnConsumerProgress(subscription.Backlog, _context.Now);
    }

    /// <summary>Marks a channel as connected, once the reply that accepts the subscription (StartStream) was written.</summary>
    internal void OnSubscriptionConnected(ChannelInfo channel)
    {
        if (Channels.SetState(channel, ChannelState.Connected) is not null)
            _context.Metrics.AdjustConsumerCount(StreamId, Labels, 1);
    }

    /// <summary>
    /// Terminates a closed subscription's channel, removes its backlog, and releases the flushes and sends that were waiting for it.
    /// </summary>
    internal void OnSubscriptionClosed(OutgoingSubscription<T> subscription, ChannelInfo channel, CloseCode reason)
    {
        var previousState = Channels.SetState(channel, ChannelState.Terminated, reason);
        var isCutOff = reason == CloseCode.TooSlow || reason == FanOutCore.ConsumerSilent;
        var isGivenUp = subscription.IsDrainIncomplete(reason);
        long missedCount;
        lock (_lock)
        {
            // Add up the messages that the consumer missed. First, those left in its backlog.
            missedCount = _core.Remove(subscription.Backlog);

            // Second, those dropped because it lagged. LagPolicy.Skip and DropOldest have already reported them.
            if (_options.Lagging != LagPolicy.Skip && !subscription.Backlog.DropsOldest)
                missedCount += subscription.Backlog.DroppedCount;

            // Third, if it was disconnected as too slow or silent, or given up by a closing stream, those sent but not acknowledged.
            var undelivered = isCutOff || isGivenUp ? subscription.Backlog.GetUnacknowledged() : default;
            channel.SetUndelivered(undelivered.Count, undelivered.Bytes);
            missedCount += undelivered.Count;

            _filters.Remove(subscription.Backlog.FilterIndex);
            _subscriptions.Remove(subscription);
            ChooseForm();
            channel.SetDropped(isCutOff ? missedCount : subscription.Backlog.DroppedCount);

            // SetUndelivered subtracted these messages from the channel's counters. Add them back, because totals must never decrease.
            var (totalCount, totalBytes, totalMissed) = _closedSubscriptionTotals;
            _closedSubscriptionTotals = subscription.AddToTotals(totalCount + undelivered.Count, totalBytes + undelivered.Bytes, totalMissed);
            subscription.Flushes.CompleteAll();
            if (reason == CloseCode.TooSlow)
                RecordMissed(channel.ConsumerId, missedCount); // for the status report
        }

        _authorizationGate?.Leave(channel.ConsumerId);
        if (previousState == ChannelState.Connected)
            _context.Metrics.AdjustConsumerCount(StreamId, Labels, -1);
        StreamsLog.ConsumerLeft(_context.Logger, Name, channel.ConsumerId, reason);
        if (isCutOff)
        {
            _context.Metrics.RecordDroppedByProducer(Labels, missedCount);
            if (reason == CloseCode.TooSlow)
                StreamsLog.ConsumerLagging(_context.Logger, Name, channel.ConsumerId, missedCount);
            else
                StreamsLog.ConsumerSilent(_context.Logger, Name, channel.ConsumerId, missedCount);
        }
        else if (isGivenUp && missedCount > 0)
        {
            _context.Metrics.RecordUnsentAtClose(Labels, missedCount);
            StreamsLog.DrainTimedOut(_context.Logger, Name, channel.ConsumerId, missedCount);
        }

        ProcessSendQueue();
    }

    /// <summary>Stops the loops and completes all waits, even if draining failed.</summary>
    private async Task StopAsync()
    {
        try
        {
            _backgroundLoopSignal.Set();
            Channels.Close(CloseCode.GracefulShutdown, CreateClosedException);
            if (_authorizationGate is not null)
                await _authorizationGate.StopAsync().ConfigureAwait(false);
            await _backgroundLoop.ConfigureAwait(false);
        }
        finally
        {
            EntryTracker.Dispose();
            _whenClosed.TrySetResult();
        }
    }

    /// <summary>
    /// Compiles a consumer's filter. Returns a close code if the filter is malformed, and otherwise null. If the filter is unsupported,
    /// <paramref name="matcher"/> is null and the consumer filters the messages itself.
    /// </summary>
    private static CloseCode? CompileFilter(Criteria criteria, out CriteriaMatcher<T>? matcher)
    {
        matcher = null;
        if (criteria.MatchesAll)
            return null;
        var outcome = CriteriaMatcher<T>.TryCompile(criteria, out matcher, out _);
        return outcome == CriteriaOutcome.Malformed ? CloseCode.ProtocolViolation : null;
    }

    /// <summary>Registers an authorized consumer and runs its subscription. Returns a close code if the consumer is refused.</summary>
    private async Task<CloseCode?> ServeAuthorizedAsync(
        Link link, PeerEntry peer, StreamId requestedStreamId, Criteria criteria, CriteriaMatcher<T>? matcher, ConsumerHints hints)
    {
        OutgoingSubscription<T> subscription;
        lock (_lock)
        {
            // Check the state and the capacity again, this time under the lock.
            if (_isClosed || ConsumerCount >= _options.MaxConsumers)
            {
                _authorizationGate?.Leave(link.RemoteId);
                return _isClosed ? CloseCode.StreamNotFound : CloseCode.NoCapacity;
            }

            var filterIndex = _filters.Add(matcher);
            subscription = new OutgoingSubscription<T>(this, link, peer, _core, requestedStreamId, criteria, filterIndex, hints, _acceptedCount);
            _subscriptions.Add(subscription);
            ChooseForm();
            if (_lastRefusal?.Consumer == link.RemoteId)
                _lastRefusal = null;
        }

        _context.Metrics.OnSubscriptionAccepted(Labels);
        if (_authorizationGate?.IsRevoked(link.RemoteId) == true)
            subscription.Revoke(); // revoked between the authorization and the registration
        ProcessSendQueue(); // the new backlog has space
        await subscription.RunAsync().ConfigureAwait(false);
        return null;
    }

    /// <summary>Closes the subscriptions of a peer that is no longer authorized, with code 10403 (NotAllowed).</summary>
    private void Revoke(PeerId peer)
    {
        OutgoingSubscription<T>[] revokedSubscriptions;
        OutgoingMember<T>[] revokedMembers;
        lock (_lock)
            (revokedSubscriptions, revokedMembers) = ([.. _subscriptions.Where(s => s.ConsumerId == peer)], [.. _memberLinks.Values.Where(m => m.Member.Id == peer)]);
        foreach (var subscription in revokedSubscriptions)
            subscription.Revoke();
        foreach (var member in revokedMembers)
            member.Close(CloseCode.NotAllowed);
    }

    /// <summary>Called by the channel set, under its lock, after every change.</summary>
    private void OnChannelsChanged()
    {
        var isMet = _context.IsMet(_onlineCounter, Name);
        lock (_lock)
        {
            if (_isClosed || isMet == _isOnline)
                return;
            _isOnline = isMet;
            StopWatchingWrites();
            _onlineSource.Set(isMet);
        }

        // Processing the send queue can run user code, such as UndeliveredSink, so it must not happen under the channel set's lock.
        if (isMet)
            _backgroundLoopSignal.Set();
    }

    /// <summary>Starts the timers for a sender that must wait. The caller must hold the lock.</summary>
    private void OnSenderBlocked()
    {
        if (_isOnline)
        {
            _core.OnSenderBlocked(_context.Now);
            FindBlockingSubscription()?.OnWriteBlocked(_context.Now);
            AlertReaders();
        }
        else
        {
            _writeWatch ??= _waits.Watch(ReportWaitingWrites);
        }

        if (NextCheckAt is not { } checkAt || checkAt >= _nextCheckAt)
            return;
        _nextCheckAt = checkAt;
        _backgroundLoopSignal.Set();
    }

    /// <summary>Whether the failure detector must be asked. The other policies end a wait by their stall timeout.</summary>
    private bool ChecksPeers => _core.BlockedSince is not null && _options.Lagging == LagPolicy.SlowProducer;

    // Each check also alerts the node's readers.
    private TimeSpan? NextCheckAt => TimeMath.Earliest(
        _core.NextCheckAt, ChecksPeers || (_core.BlockedSince is not null && !IsBroadcast && !_context.Readers.IsEmpty) ? _context.Now + PeerCheckInterval : null);

    private void RemoveFailedConsumers()
    {
        List<Backlog> failed;
        lock (_lock)
        {
            if (!ChecksPeers)
                return;
            failed = _core.FindFailed(_context.Now, static backlog => GetSubscription(backlog).CheckPeer(), _isOnlineWithoutConsumers || _memberLinks.Count > 0);
        }

        foreach (var backlog in failed)
            GetSubscription(backlog).DisconnectSilent();

        static OutgoingSubscription<T> GetSubscription(Backlog backlog) => (OutgoingSubscription<T>)backlog.Owner;
    }

    /// <summary>Processes the send queue when the producer comes online, handles stalls, and applies peer entry updates.</summary>
    private async Task RunBackgroundLoopAsync()
    {
        while (!_isClosed)
        {
            EntryTracker.ApplyUpdates();
            ReportThrottling();
            RemoveFailedConsumers();
            var pollDelay = PollExpectedConsumers();
            PublishEffects effects = default; // work to do after the lock is released, such as disconnecting a stalled consumer
            TimeSpan? delay;
            lock (_lock)
            {
                _core.OnStallCheck(_context.Now, ref effects);
                _nextCheckAt = NextCheckAt;
                delay = TimeMath.Earliest(_nextCheckAt - _context.Now, pollDelay);
            }

            effects.Apply();
            ProcessSendQueue();
            if (delay is { } remaining)
                await _backgroundLoopSignal.WaitAsync(remaining > TimeSpan.Zero ? remaining : TimeSpan.FromMilliseconds(1)).ConfigureAwait(false);
            else
                await _backgroundLoopSignal.WaitAsync().ConfigureAwait(false);
        }
    }
}
