using System.Diagnostics;
using System.Threading.Channels;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// The implementation of one produced stream, which fans messages out to its subscriptions. All producer handles on the node share it.
/// </summary>
/// <remarks>
/// <para>Publishing runs on the sender's thread. The sender encodes the message, and adds it to each subscription's outgoing queue
/// (backlog) under the lock. Each subscription has a writer loop (<see cref="OutgoingSubscription{T}"/>) that sends its backlog in batches.
/// The sender wakes the idle writers, and may write one subscription's batch itself (an inline write). When the buffer is full, senders
/// wait in a FIFO send queue, which is processed by whichever thread frees space. <see cref="FanOutCore"/> decides which subscriptions get
/// each message; this class adds the lock, the send queue, the online flag and the lifecycle.</para> <para>The driver starts with one
/// handle. To close the driver, call <see cref="MarkClosed"/> and then <see cref="CloseAsync"/>, once each.</para> <para>Lock order: the
/// channel set's lock, then <see cref="_lock"/>. Do not await or run user callbacks under the lock.</para>
/// </remarks>
internal sealed partial class ProducerDriver<T> : ProducerDriver
{
    private readonly Lock _lock = new();
    private readonly StreamContext _context;
    private readonly ProducerOptions<T> _options;
    private readonly IDatumCodec<T> _codec;
    private readonly int _maxDatumBytes;
    private readonly ChannelTally _onlineWhen;
    private readonly ConditionSource _onlineSource;
    private readonly FanOutCore _core;
    private readonly CriteriaTable<T> _criteria = new();
    private readonly ConsumerGate? _gate;
    private readonly LogLimiter _undeliveredLog;
    private readonly LinkedList<PendingSend<T>> _sendQueue = [];
    private readonly List<OutgoingSubscription<T>> _subscriptions = [];
    private readonly Signal _wake;
    private readonly Completion _whenClosed;
    private readonly Task _watch;

    private volatile bool _online;
    private volatile bool _closed;
    private int _handles = 1;
    private (long Datums, long Bytes, long Missed) _closedTotals;

    /// <summary>Creates a stream with one open handle.</summary>
    public ProducerDriver(StreamContext context, StreamId streamId, StreamId? alias, ProducerOptions<T> options)
    {
        _context = context;
        _options = options;
        _codec = StreamContext.CodecOf(options.Codec);
        _maxDatumBytes = options.MaxDatumBytes ?? context.Options.MaxDatumBytes;
        StreamId = streamId;
        Name = streamId.Describe();
        Alias = alias;
        _core = new FanOutCore(
            options.BufferSize, options.MaxBufferedBytes, options.Lagging, options.StallTimeout);
        _wake = new Signal(context.Scheduler, context.TimeProvider);
        _whenClosed = new Completion(context.Scheduler);
        Labels = context.Metrics.LabelsOf(streamId);
        (Channels, _onlineSource) = context.NewConditions(Name);
        Entries = new ConsumerEntries(context, Channels, _wake);
        _undeliveredLog = new LogLimiter(context.TimeProvider, TimeSpan.FromMinutes(1));
        var fresh = new ChannelCondition(Channels);
        _onlineWhen = (options.OnlineWhen?.Invoke(fresh) ?? fresh).NewTally();
        When = new StreamWhen(Channels, _onlineSource);
        Channels.Observe(_onlineWhen, OnChannelsChanged);
        var rules = new PeerRules(context, Name, options.AcceptIf, options.Tickets);
        _gate = rules.AreEmpty ? null : new ConsumerGate(context, rules, Revoke);
        context.Metrics.BeginProducing(streamId, Labels); // after everything that can throw
        _watch = context.Scheduler.Start(WatchAsync);
    }

    /// <inheritdoc/>
    public override StreamId StreamId { get; }

    /// <inheritdoc/>
    public override string Name { get; }

    /// <inheritdoc/>
    public override StreamId? Alias { get; }

    /// <inheritdoc/>
    public override Type ElementType => typeof(T);

    /// <inheritdoc/>
    public override StreamTrafficCounters Counters
    {
        get
        {
            lock (_lock)
            {
                var (datums, bytes, missed) = _closedTotals;
                foreach (var subscription in _subscriptions)
                    (datums, bytes, missed) = subscription.AddTo(datums, bytes, missed);
                return new StreamTrafficCounters(StreamId, typeof(T), IsProducer: true, Channels.ConnectedCount, datums, bytes, missed);
            }
        }
    }

    public ChannelSet Channels { get; }

    public bool IsOnline => _online;

    /// <summary>Tracks the consumers' peer entries for channel conditions.</summary>
    internal ConsumerEntries Entries { get; }

    internal TagList Labels { get; }

    internal StreamContext Context => _context;

    public StreamWhen When { get; }

    public ProducerOptions<T> Options => _options;

    /// <summary>Adds a handle. Returns false if the last handle has already been closed.</summary>
    public bool TryOpenHandle()
    {
        lock (_lock)
        {
            if (_closed || _handles == 0)
                return false;
            _handles++;
            return true;
        }
    }

    /// <summary>Removes a handle. Returns true if it was the last.</summary>
    public bool CloseHandle()
    {
        lock (_lock)
            return --_handles == 0;
    }

    /// <inheritdoc/>
    public override async Task ServeAsync(Link link, PeerInfo peer, StreamId requestedStreamId, Criteria criteria, bool isAddressable)
    {
        CriteriaMatcher<T>? matcher = null;
        var refusal = _core.ActiveCount >= _options.MaxConsumers ? CloseCode.NoCapacity : CompileFilter(criteria, out matcher);
        if (refusal is null && _gate?.Enter(peer) == false)
            refusal = CloseCode.NotAllowed;
        else if (refusal is null)
            refusal = await ServeAllowedAsync(link, peer.Entry, requestedStreamId, criteria, matcher, isAddressable).ConfigureAwait(false);
        if (refusal is not { } code)
            return;
        _context.Metrics.SubscriptionRejected(Labels);
        if (_context.LogLimiter.TryPass(code.Name, out var suppressed))
            StreamsLog.ConsumerRefused(_context.Logger, Name, link.RemoteId, code, suppressed);
        await link.CloseAsync(code).ConfigureAwait(false);
    }

    /// <summary>Re-evaluates the access rules for all consumers.</summary>
    public void Reevaluate() => _gate?.ReevaluateAll();

    /// <summary>How long a closing stream waits for consumers to receive its accepted messages.</summary>
    public TimeSpan DrainTimeout => _options.DrainTimeout ?? _context.Options.DrainTimeout;

    /// <summary>Whether messages that were waiting for buffer space were discarded when the stream or a handle was closed.</summary>
    public bool HasDiscardedMessages { get; private set; }

    /// <summary>Whether the last handle was disposed or the network has stopped.</summary>
    public bool IsClosed => _closed;

    /// <summary>Completes when a closed stream has drained and all its links are closed.</summary>
    public ValueTask WhenClosedAsync() => _whenClosed.WaitAsync();

    public ChannelClosedException ClosedException() => StreamClosedException.Of(StreamId, Name, _context.IsStopping, _context.Failure());

    /// <summary>Waits until the current consumers have acknowledged all messages accepted before the call.</summary>
    public async ValueTask FlushAsync(CancellationToken cancellationToken)
    {
        List<(OutgoingSubscription<T> Subscription, Completion? Written)> waits = [];
        lock (_lock)
        {
            foreach (var subscription in _subscriptions)
                waits.Add((subscription, subscription.Backlog.Count > 0 ? subscription.Flushes.WaitFor(subscription.Backlog.TotalEnqueued) : null));
        }

        foreach (var (subscription, written) in waits)
        {
            if (written is not null)
                await written.WaitAsync(cancellationToken).ConfigureAwait(false);
            await subscription.WaitAllAcknowledgedAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <inheritdoc/>
    public override void MarkClosed()
    {
        List<PendingSend<T>> waiting = [];
        lock (_lock)
        {
            if (_closed)
                return;
            _closed = true;
            _online = false;
            _onlineSource.Set(false);
            _onlineSource.Fail(ClosedException);
            HasDiscardedMessages |= _sendQueue.Count > 0;
            while (_sendQueue.First is { } first)
                waiting.Add(Withdraw(first.Value));
        }

        foreach (var pending in waiting)
            pending.Completion.TrySetException(ClosedException());
    }

    /// <inheritdoc/>
    public override async Task CloseAsync(Action stopAdvertising)
    {
        try
        {
            await DrainAsync().ConfigureAwait(false);
            stopAdvertising();
        }
        finally
        {
            await StopAsync().ConfigureAwait(false);
        }
    }

    /// <summary>Fills the next batch for a subscription's writer.</summary>
    internal int Take(Backlog backlog, int maxBytes)
    {
        lock (_lock)
            return backlog.Take(maxBytes);
    }

    /// <summary>Marks a writer as stopped. Returns false while a sender is writing inline.</summary>
    internal bool TryRetire(Backlog backlog)
    {
        lock (_lock)
            return backlog.TryRetire();
    }

    /// <summary>Called when the transport has accepted a batch, which may free space for queued sends.</summary>
    /// <returns>True if the subscription has more messages to write.</returns>
    internal bool OnBatchWritten(OutgoingSubscription<T> subscription)
    {
        bool hasMore, hasQueuedSends;
        lock (_lock)
        {
            hasMore = _core.OnBatchWritten(subscription.Backlog, _context.Now);
            subscription.Flushes.OnWritten(subscription.Backlog.TotalEnqueued - subscription.Backlog.Count);
            hasQueuedSends = _sendQueue.Count > 0;
        }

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

    /// <summary>Marks a channel as connected after StartStream was written.</summary>
    internal void OnSubscriptionConnected(ChannelInfo channel)
    {
        if (Channels.SetState(channel, ChannelState.Connected) is not null)
            _context.Metrics.ConsumersConnected(StreamId, Labels, 1);
    }

    /// <summary>
    /// Terminates a closed subscription's channel, removes its backlog, and releases the flushes and sends that were waiting for it.
    /// </summary>
    internal void OnSubscriptionClosed(OutgoingSubscription<T> subscription, ChannelInfo channel, CloseCode reason)
    {
        var before = Channels.SetState(channel, ChannelState.Terminated, reason);
        long missed;
        lock (_lock)
        {
            missed = _core.Remove(subscription.Backlog);
            if (_options.Lagging != LagPolicy.Skip)
                missed += subscription.Backlog.Dropped; // with LagPolicy.Skip, these were counted when they were skipped
            var lost = reason == CloseCode.TooSlow ? subscription.Backlog.Unacknowledged() : default;
            channel.SetUndelivered(lost.Count, lost.Bytes);
            missed += lost.Count;
            _criteria.Remove(subscription.Backlog.Filter);
            _subscriptions.Remove(subscription);
            channel.SetDropped(reason == CloseCode.TooSlow ? missed : subscription.Backlog.Dropped);
            _closedTotals = subscription.AddTo(_closedTotals.Datums + lost.Count, _closedTotals.Bytes + lost.Bytes, _closedTotals.Missed); // totals must never decrease
            subscription.Flushes.CompleteAll();
            if (reason == CloseCode.TooSlow)
                RecordMissed(channel.ConsumerId, missed);
        }

        _gate?.Leave(channel.ConsumerId);
        if (before == ChannelState.Connected)
            _context.Metrics.ConsumersConnected(StreamId, Labels, -1);
        StreamsLog.ConsumerLeft(_context.Logger, Name, channel.ConsumerId, reason);
        if (reason == CloseCode.TooSlow)
        {
            _context.Metrics.Dropped(Labels, missed);
            StreamsLog.ConsumerLagging(_context.Logger, Name, channel.ConsumerId, missed);
        }
        else if (subscription.IsDrainIncomplete(reason))
        {
            _context.Metrics.Abandoned(Labels, missed);
            StreamsLog.DrainCutShort(_context.Logger, Name, channel.ConsumerId, missed, DrainTimeout);
        }

        ProcessSendQueue();
    }

    /// <summary>Waits up to the drain timeout for consumers to receive the accepted messages, and closes all subscriptions.</summary>
    private async Task DrainAsync()
    {
        OutgoingSubscription<T>[] subscriptions;
        lock (_lock)
            subscriptions = [.. _subscriptions];
        using (var deadline = new Deadline(_context.TimeProvider, DrainTimeout, "Draining"))
        {
            foreach (var subscription in subscriptions)
                subscription.BeginDrain();
            try
            {
                foreach (var subscription in subscriptions)
                    await subscription.EndedAsync(deadline.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                // The drain timed out. Close the remaining subscriptions with GracefulShutdown.
                foreach (var subscription in subscriptions)
                    subscription.EndDrain();
            }
        }

        foreach (var subscription in subscriptions)
            await subscription.EndedAsync().ConfigureAwait(false);
    }

    /// <summary>Stops the loops and completes all waits, even if draining failed.</summary>
    private async Task StopAsync()
    {
        try
        {
            _wake.Set();
            Channels.Close(CloseCode.GracefulShutdown, ClosedException);
            if (_gate is not null)
                await _gate.StopAsync().ConfigureAwait(false);
            await _watch.ConfigureAwait(false);
        }
        finally
        {
            Entries.Dispose();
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
        return !criteria.MatchesAll
            && CriteriaMatcher<T>.TryPrepare(criteria, out matcher, out _) == CriteriaOutcome.Malformed
            ? CloseCode.ProtocolViolation
            : null;
    }

    /// <summary>Registers an authorized consumer and runs its subscription. Returns a close code if the consumer is refused.</summary>
    private async Task<CloseCode?> ServeAllowedAsync(
        Link link, PeerEntry peer, StreamId requestedStreamId, Criteria criteria, CriteriaMatcher<T>? matcher, bool isAddressable)
    {
        OutgoingSubscription<T> subscription;
        lock (_lock)
        {
            // Check the state and the capacity again, this time under the lock.
            CloseCode? refusal = _closed ? CloseCode.StreamNotFound
                : _core.ActiveCount >= _options.MaxConsumers ? CloseCode.NoCapacity
                : null;
            if (refusal is not null)
            {
                _gate?.Leave(link.RemoteId);
                return refusal;
            }

            var filter = _criteria.Add(matcher);
            _subscriptions.Add(subscription = new OutgoingSubscription<T>(this, link, peer, _core, requestedStreamId, criteria, filter));
        }

        _context.Metrics.SubscriptionAccepted(Labels);
        if (_gate?.IsRevoked(link.RemoteId) == true)
            subscription.Revoke(); // revoked between the authorization and the registration
        ProcessSendQueue(); // the new subscription has buffer space
        await subscription.RunAsync(isAddressable).ConfigureAwait(false);
        return null;
    }

    /// <summary>Closes the subscriptions of a peer that is no longer authorized, with code 10403 (NotAllowed).</summary>
    private void Revoke(PeerId peer)
    {
        OutgoingSubscription<T>[] revoked;
        lock (_lock)
            revoked = [.. _subscriptions.Where(s => s.ConsumerId == peer)];
        foreach (var subscription in revoked)
            subscription.Revoke();
    }

    /// <summary>Called by the channel set, under its lock, after every change.</summary>
    private void OnChannelsChanged()
    {
        var isMet = _context.IsMet(_onlineWhen, Name);
        lock (_lock)
        {
            if (_closed || isMet == _online)
                return;
            _online = isMet;
            _onlineSource.Set(isMet);
        }

        // Processing the send queue can run user code, such as UndeliveredSink, so it must not happen under the channel set's lock.
        if (isMet)
            _wake.Set();
    }

    /// <summary>Starts the stall timer when a sender finds the buffer full. The caller must hold the lock.</summary>
    private void OnSenderBlocked()
    {
        if (_core.StallDeadline is not null)
            return;
        _core.OnSenderBlocked(_context.Now);
        if (_core.StallDeadline is not null)
            _wake.Set();
    }

    /// <summary>
    /// The background loop. It processes the send queue when the producer comes online, handles stalls, and applies peer entry updates.
    /// </summary>
    private async Task WatchAsync()
    {
        while (!_closed)
        {
            Entries.ApplyUpdates();
            PublishEffects effects = default;
            TimeSpan? wait;
            lock (_lock)
            {
                _core.OnStallCheck(_context.Now, ref effects);
                wait = _core.StallDeadline - _context.Now;
            }

            effects.Run();
            ProcessSendQueue();
            if (wait is { } remaining)
                await _wake.WaitAsync(remaining > TimeSpan.Zero ? remaining : TimeSpan.FromMilliseconds(1)).ConfigureAwait(false);
            else
                await _wake.WaitAsync().ConfigureAwait(false);
        }
    }
}
