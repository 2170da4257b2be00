using Mosaik.Diagnostics;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>
/// <para>The send path. A message is encoded once into a reference-counted frame, and published: added to each subscription's outgoing queue
/// (backlog). <c>_core</c> holds the backlogs, and its <c>ActiveCount</c> is the number of subscribers. Sends wait in the send queue while the
/// backlogs are full, or while the producer is offline (has too few subscribers).</para>
/// <para>Encoding is user code, so it runs before the lock is taken. It is skipped while there are no subscribers, which leaves the frame null.
/// If a consumer subscribes meanwhile or the send must be queued, the sender releases the lock, encodes the message and retries.</para>
/// <para>This part also reports slow consumers, and encodes the message type's schema.</para>
/// </content>
internal sealed partial class ProducerDriver<T>
{
    /// <summary>Accepts the message without waiting, or returns the reason why it was not accepted.</summary>
    public SendResult TrySend(T message, ProducerHandle handle)
    {
        if (_isClosed || handle.IsClosed)
            return SendResult.Closed;
        if (!_isOnline)
            return SendResult.Offline;
        PublishEffects effects = default; // work deferred until the lock is released, such as waking the subscriptions' write loops
        SendResult result;
        var frame = EncodeIfSubscribed(message);
        while (true)
        {
            lock (_lock)
            {
                result = CheckAdmission(handle);
                if (result == SendResult.Full && _sendQueue.Count == 0 && HasSharedCapacity && _core.IsWantedByFreeSubscription(_filters.Evaluate(message)))
                    result = SendResult.Accepted;
                var usesReserve = result == SendResult.Full && MayUseReserve(out _);
                if (result == SendResult.Full)
                    OnSenderBlocked();
                result = usesReserve ? SendResult.Accepted : result;
                if (result != SendResult.Accepted || TryPublish(message, frame, ref effects, usesReserve))
                    break;
            }

            frame = Encode(message); // a consumer has subscribed meanwhile
        }

        ApplyEffects(ref effects, message);
        frame?.Release();
        return result;
    }

    /// <summary>Completes once the message is accepted. Senders are served in FIFO order.</summary>
    public ValueTask SendAsync(T message, ProducerHandle handle, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        PublishEffects effects = default;
        PendingSend<T>? pending = null;
        SendResult result;
        var frame = EncodeIfSubscribed(message);
        while (true)
        {
            lock (_lock)
            {
                result = CheckAdmission(handle);
                if (result == SendResult.Closed || (result == SendResult.Accepted && TryPublish(message, frame, ref effects)))
                    break;
                if (frame is not null)
                {
                    if (MayUseReserve(out var scopes))
                        Publish(message, frame, ref effects, usesReserve: true);
                    else // the send queue takes ownership of the frame
                        pending = Enqueue(new PendingSend<T>(message, frame, handle, _context.Scheduler) { Scopes = scopes });
                    break;
                }
            }

            try
            {
                frame = Encode(message);
            }
            catch (Exception error) when (error is DatumEncodingException or DatumTooLargeException)
            {
                return ValueTask.FromException(error); // callers that send before a consumer subscribes expect the error in the task
            }
        }

        if (pending is not null)
            return WaitInQueueAsync(pending, cancellationToken);
        ApplyEffects(ref effects, message);
        frame?.Release();
        return result == SendResult.Closed ? ValueTask.FromException(CreateClosedException()) : ValueTask.CompletedTask;
    }

    /// <summary>Waits in the send queue until a message would be accepted, without sending one.</summary>
    public ValueTask WaitForCapacityAsync(ProducerHandle handle, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        PendingSend<T> pending;
        lock (_lock)
        {
            var result = CheckAdmission(handle);
            if (result == SendResult.Closed)
                return ValueTask.FromException(CreateClosedException());
            if (result == SendResult.Accepted || MayUseReserve(out var scopes, hasMessage: false))
                return ValueTask.CompletedTask;
            pending = Enqueue(new PendingSend<T>(message: default, frame: null, handle, _context.Scheduler) { Scopes = scopes });
        }

        return WaitInQueueAsync(pending, cancellationToken);
    }

    /// <summary>Fails the pending sends of a disposed handle. Other handles of the same producer are unaffected.</summary>
    public void FailPendingSends(ProducerHandle handle)
    {
        List<PendingSend<T>> failedSends;
        lock (_lock)
        {
            failedSends = _sendQueue.Where(send => send.Handle == handle).ToList().ConvertAll(Withdraw);
            HasDiscardedMessages |= failedSends.Count > 0;
        }

        foreach (var pending in failedSends)
            pending.Fail(CreateClosedException());
        ProcessSendQueue();
    }

    /// <summary>Completes queued sends in order while there is buffer space. Must be called whenever space is freed.</summary>
    private void ProcessSendQueue()
    {
        while (true)
        {
            PublishEffects effects = default;
            PendingSend<T>? pending;
            SharedFrame? frame;
            string? cycle = null;
            lock (_lock)
            {
                var hasCapacity = _sendQueue.Count > 0 && _isOnline && HasCapacity;
                pending = hasCapacity ? _sendQueue.First?.Value : FindWriteOnCycle(out cycle);
                if (pending is null)
                {
                    // Freeing space may have stopped the timer that detects stalled consumers. Restart it for the remaining senders.
                    if (_sendQueue.Count > 0)
                        OnSenderBlocked();
                    return;
                }

                if (hasCapacity)
                    _probes.Clear(); // the released writer must not inherit a trial's credit
                frame = cycle is null ? pending.Frame : null;
                if (frame is not null)
                    pending.Frame = null; // take ownership, so that Withdraw does not release the frame
                Withdraw(pending);
                if (frame is not null && pending.Recipients is { } recipients) // a message for selected subscriptions only
                    _core.PublishTo(recipients, frame, ref effects);
                else if (frame is not null)
                    Publish(pending.Message!, frame, ref effects, usesReserve: !hasCapacity); // only WaitForCapacityAsync queues no frame and no message
            }

            // Complete this send first, because the effects may complete later sends.
            if (cycle is null)
                pending.Completion.TrySetResult();
            else
                FailOnCycle(pending, cycle);
            ApplyEffects(ref effects, pending.Message!); // the message is used only if one was published
            frame?.Release();
        }
    }

    /// <summary>Returns whether a message can be accepted now, without overtaking queued sends. The caller must hold the lock.</summary>
    private SendResult CheckAdmission(ProducerHandle handle)
    {
        if (_isClosed || handle.IsClosed)
            return SendResult.Closed;
        if (!_isOnline)
            return SendResult.Offline;
        return _sendQueue.Count == 0 && HasCapacity ? SendResult.Accepted : SendResult.Full;
    }

    /// <summary>
    /// Publishes on the sender's own thread. Returns false if encoding was skipped but a consumer has since subscribed. The caller must
    /// hold the lock.
    /// </summary>
    private bool TryPublish(T message, SharedFrame? frame, ref PublishEffects effects, bool usesReserve = false)
    {
        // Without a frame, the send succeeds only if there are still no subscribers. The message is then marked as undelivered.
        if (frame is null)
        {
            _acceptedCount += HasRecipients ? 0 : 1;
            return effects.IsUndelivered = !HasRecipients;
        }

        Publish(message, frame, ref effects, usesReserve);
        if (effects.HasWritersToWake)
            effects.PreferInlineWrite(_context.Now); // this thread may write to the transport itself, which saves a thread switch
        return true;
    }

    /// <summary>Adds a message to the backlog of each subscription whose filter matches. The caller must hold the lock.</summary>
    private void Publish(T message, SharedFrame frame, ref PublishEffects effects, bool usesReserve)
    {
        _acceptedCount++;
        effects.IsUndelivered = _core.Publish(frame, _filters.Evaluate(message), ref effects, usesReserve) == 0;
        if (_shared.Length > 0 && PublishShared(message, frame, ref effects))
            effects.IsUndelivered = false;

        // Lagging subscriptions are skipped, and miss the message. UpdateDropped returns how many messages were missed since its last call.
        if (effects.SkippedCount > 0)
            foreach (var subscription in _subscriptions.Where(static s => !s.Backlog.DropsOldest))
                RecordMissed(subscription.ConsumerId, subscription.UpdateDropped());
    }

    /// <summary>Wakes the writers after a publish, and reports skipped or undelivered messages. The caller must not hold the lock.</summary>
    private void ApplyEffects(ref PublishEffects effects, T message)
    {
        effects.Apply();
        if (effects.SkippedCount > 0)
            _context.Metrics.RecordDroppedByProducer(Labels, effects.SkippedCount);
        if (effects.IsUndelivered)
            OnUndelivered(message);
        if (effects.HasAbandoned)
            ApplySharingEffects();
    }

    private void OnUndelivered(T message)
    {
        _context.Metrics.RecordUndelivered(Labels);
        WriteToSink(message);
    }

    private void WriteToSink(T message)
    {
        if (_options.UndeliveredSink is not { } sink)
            return;
        try
        {
            if (!sink.TryWrite(message) && _logLimiter.ShouldLog("full", out var suppressed))
                StreamsLog.UndeliveredDiscarded(_context.Logger, Name, suppressed);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The sink is user code. The message was already accepted, so the sender must not see this failure.
            if (_logLimiter.ShouldLog("failed", out _))
                StreamsLog.UndeliveredFailed(_context.Logger, Name, error);
        }
    }

    private SharedFrame? EncodeIfSubscribed(T message) => HasRecipients ? Encode(message) : null;

    private SharedFrame Encode(T message)
    {
        var frame = _context.Frames.Encode(message, _writeCodec, _maxMessageBytes);
        if ((_shared.Length > 0 || !_isOnline) && Tracing.IsEnabled) // a waiting write may go to the first member
            frame.Trace = StreamTrace.EncodeCurrentSpan();
        return frame;
    }

    private async ValueTask WaitInQueueAsync(PendingSend<T> pending, CancellationToken cancellationToken)
    {
        try
        {
            await pending.Completion.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            var reason = WaitReason; // while the send is still queued
            bool isWithdrawn;
            lock (_lock)
            {
                isWithdrawn = pending.QueueNode is not null;
                if (isWithdrawn)
                    Withdraw(pending);
            }

            if (isWithdrawn)
            {
                ProcessSendQueue();
                if (pending.IsPublished)
                    return;
                throw WaitReasons.CreateCanceled(reason, cancellationToken);
            }

            // The send was served concurrently with the cancellation, so report its real result.
            await pending.Completion.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <summary>The caller must hold the lock.</summary>
    private PendingSend<T> Enqueue(PendingSend<T> pending)
    {
        pending.QueueNode = _sendQueue.AddLast(pending);
        _hasNewWrite = true;
        CountReaderWrites(pending.Scopes, delta: 1);
        OnSenderBlocked();
        return pending;
    }

    /// <summary>Removes a send from the queue and releases its frame. The caller must hold the lock.</summary>
    private PendingSend<T> Withdraw(PendingSend<T> pending)
    {
        if (pending.QueueNode is { } node)
        {
            _sendQueue.Remove(node);
            CountReaderWrites(pending.Scopes, delta: -1);
            OnSendQueueChanged(pending.Recipients, delta: -1); // counts only the sends for selected subscriptions
        }

        pending.QueueNode = null;
        pending.Frame?.Release();
        pending.Frame = null;
        return pending;
    }

    private readonly LagHistory _lagHistory = new();

    public override IReadOnlyList<ConsumerLag> Lags
    {
        get
        {
            lock (_lock)
                return _lagHistory.GetLags(_subscriptions.Select(static s => (s.ConsumerId, (long)s.Backlog.Count)), _context.Now);
        }
    }

    /// <summary>Records messages that a slow consumer missed. The caller must hold the lock.</summary>
    private void RecordMissed(PeerId consumer, long missedCount)
    {
        if (missedCount > 0 && _lagHistory.Add(consumer, missedCount, _context.Now))
            _context.RecordEvent(new NodeEvent(NodeEventKind.TooSlow, consumer) { Subject = StreamId, SubjectName = StreamId.Name ?? "" });
    }

    /// <summary>The encoded message layout (schema) that is appended to the handshake. Empty if there is none or it is too large.</summary>
    public byte[] LayoutBlock => field ??= EncodeLayout();

    /// <summary>Encodes the handshake response, a fixed marker for each supported protocol extension, the message schema (layout) and the position.</summary>
    public byte[] EncodeHandshakeResponse(StreamId requestedStreamId, bool isFiltered, long acceptedCount = 0)
    {
        var handshake = new StreamHandshake(_context.NetworkId, requestedStreamId);
        if (_context.Options.EmulatesRust)
            return handshake.Encode(); // Rust nodes have no extensions
        var filterMarker = isFiltered ? CriteriaCodec.BlockPrefix : default;
        var position = _options.Framing is null ? new StreamPosition(_session, acceptedCount).Encode() : []; // a broadcast numbers its messages
        return handshake.Encode([.. filterMarker, .. StreamHandshake.BackpressureMarker, .. StreamHandshake.ProgressReportsMarker, .. LayoutBlock, .. position]);
    }

    /// <summary>Whether a consumer counts as connected only after it has accepted this producer's layout.</summary>
    public bool NeedsConfirmation(ConsumerHints hints) =>
        hints.SchemaHash != 0 && LayoutBlock.Length > 0 && MessageLayouts.Of(_codec) is { } layout && StreamLayout.NeedsConfirmation(hints, layout);

    private byte[] EncodeLayout()
    {
        if (MessageLayouts.Of(_codec) is not { } layout)
            return [];
        SchemaLog.WarnIfOmitted(Context.Logger, layout);
        if (StreamLayout.Encode(layout) is { } block)
            return block;
        StreamsLog.LayoutTooLarge(Context.Logger, Name, layout.Encoded.Length);
        return [];
    }
}
