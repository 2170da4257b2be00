using Mosaik.Diagnostics;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>
/// The send path: a message is accepted immediately or waits in the send queue. Encoding is user code, so it runs before the lock is taken,
/// and it is skipped while there are no subscribers. If a consumer subscribes meanwhile or the send must be queued, the sender releases the
/// lock, encodes the message and retries.
/// </content>
internal sealed partial class ProducerDriver<T>
{
    /// <summary>Accepts the message without waiting, or returns the reason why it was not accepted.</summary>
    public SendResult TrySend(T datum, ProducerHandle handle)
    {
        if (_closed || handle.IsClosed)
            return SendResult.Closed;
        if (!_online)
            return SendResult.Offline;
        PublishEffects effects = default;
        SendResult result;
        var frame = EncodeIfSubscribed(datum);
        for (; ; frame = Encode(datum))
        {
            lock (_lock)
            {
                result = Admit(handle);
                if (result == SendResult.Full)
                    OnSenderBlocked();
                if (result != SendResult.Accepted || TryPublish(datum, frame, ref effects))
                    break;
            }
        }

        ApplyEffects(ref effects, datum);
        frame?.Release();
        return result;
    }

    /// <summary>Completes once the message is accepted. Senders are served in FIFO order.</summary>
    public ValueTask SendAsync(T datum, ProducerHandle handle, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        PublishEffects effects = default;
        PendingSend<T>? pending = null;
        SendResult result;
        var frame = EncodeIfSubscribed(datum);
        while (true)
        {
            lock (_lock)
            {
                result = Admit(handle);
                if (result == SendResult.Closed || (result == SendResult.Accepted && TryPublish(datum, frame, ref effects)))
                    break;
                if (frame is not null)
                {
                    // The send queue takes ownership of the frame.
                    pending = new PendingSend<T>(datum, frame, handle, _context.Scheduler);
                    pending.Node = _sendQueue.AddLast(pending);
                    OnSenderBlocked();
                    break;
                }
            }

            try
            {
                frame = Encode(datum);
            }
            catch (Exception error) when (error is DatumEncodingException or DatumTooLargeException)
            {
                return ValueTask.FromException(error); // callers that send before a consumer subscribes expect the error in the task
            }
        }

        if (pending is not null)
            return WaitInQueueAsync(pending, cancellationToken);
        ApplyEffects(ref effects, datum);
        frame?.Release();
        return result == SendResult.Closed ? ValueTask.FromException(ClosedException()) : ValueTask.CompletedTask;
    }

    /// <summary>Waits in the send queue until a message would be accepted, without sending one.</summary>
    public ValueTask WaitForCapacityAsync(ProducerHandle handle, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        PendingSend<T> pending;
        lock (_lock)
        {
            var result = Admit(handle);
            if (result == SendResult.Closed)
                return ValueTask.FromException(ClosedException());
            if (result == SendResult.Accepted)
                return ValueTask.CompletedTask;
            pending = new PendingSend<T>(handle, _context.Scheduler);
            pending.Node = _sendQueue.AddLast(pending);
            OnSenderBlocked();
        }

        return WaitInQueueAsync(pending, cancellationToken);
    }

    /// <summary>Fails the pending sends of a disposed handle.</summary>
    public void FailWaitsOf(ProducerHandle handle)
    {
        List<PendingSend<T>> ended = [];
        lock (_lock)
        {
            for (var node = _sendQueue.First; node is not null;)
            {
                var next = node.Next;
                if (node.Value.Handle == handle)
                    ended.Add(Withdraw(node.Value));
                node = next;
            }

            HasDiscardedMessages |= ended.Count > 0;
        }

        foreach (var pending in ended)
            pending.Completion.TrySetException(ClosedException());
        ProcessSendQueue();
    }

    /// <summary>Completes queued sends in order while there is buffer space. Must be called whenever space is freed.</summary>
    private void ProcessSendQueue()
    {
        while (true)
        {
            PublishEffects effects = default;
            PendingSend<T> pending;
            SharedFrame? frame;
            lock (_lock)
            {
                if (_sendQueue.First is not { } first || !_online || !_core.HasCapacity)
                {
                    // Freeing space may have stopped the stall timer. Restart it for the senders that are still waiting.
                    if (_sendQueue.Count > 0 && _online)
                        OnSenderBlocked();
                    return;
                }

                pending = first.Value;
                frame = pending.Frame;
                pending.Frame = null;
                Withdraw(pending);
                if (frame is not null && pending.Recipients is { } recipients)
                    _core.PublishTo(recipients, frame, ref effects);
                else if (frame is not null)
                    Publish(pending.Datum!, frame, ref effects); // a send with a frame has a message
            }

            // Complete this send first, because the effects may complete later sends.
            pending.Completion.TrySetResult();
            ApplyEffects(ref effects, pending.Datum!); // the message is used only if one was published
            frame?.Release();
        }
    }

    /// <summary>
    /// Returns whether a message can be accepted now, which requires an empty send queue and free buffer space. The caller must hold the
    /// lock.
    /// </summary>
    private SendResult Admit(ProducerHandle handle) =>
        _closed || handle.IsClosed ? SendResult.Closed
        : !_online ? SendResult.Offline
        : _sendQueue.Count == 0 && _core.HasCapacity ? SendResult.Accepted
        : SendResult.Full;

    /// <summary>
    /// Publishes on the sender's own thread. Returns false if encoding was skipped but a consumer has since subscribed. The caller must
    /// hold the lock.
    /// </summary>
    private bool TryPublish(T datum, SharedFrame? frame, ref PublishEffects effects)
    {
        if (frame is null)
            return effects.IsUndelivered = _core.ActiveCount == 0;
        Publish(datum, frame, ref effects);
        if (effects.HasWritersToWake)
            effects.PreferInlineWrite(_context.Now);
        return true;
    }

    /// <summary>
    /// Adds a message to the backlog (outgoing queue) of each subscription whose filter matches. The caller must hold the lock.
    /// </summary>
    private void Publish(T datum, SharedFrame frame, ref PublishEffects effects)
    {
        effects.IsUndelivered = _core.Publish(frame, _criteria.Evaluate(datum), ref effects) == 0;
        if (effects.Skipped > 0)
            foreach (var subscription in _subscriptions)
                RecordMissed(subscription.ConsumerId, subscription.UpdateDropped());
    }

    /// <summary>Applies the side effects of a publish. The caller must not hold the lock.</summary>
    private void ApplyEffects(ref PublishEffects effects, T datum)
    {
        effects.Run();
        if (effects.Skipped > 0)
            _context.Metrics.Dropped(Labels, effects.Skipped);
        if (effects.IsUndelivered)
            OnUndelivered(datum);
    }

    /// <summary>Handles a message that no consumer received.</summary>
    private void OnUndelivered(T datum)
    {
        _context.Metrics.Undelivered(Labels);
        if (_options.UndeliveredSink is not { } sink)
            return;
        try
        {
            if (!sink.TryWrite(datum) && _undeliveredLog.TryPass("full", out var suppressed))
                StreamsLog.UndeliveredDiscarded(_context.Logger, Name, suppressed);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // The sink is user code. The message was already accepted, so the sender must not see this failure.
            if (_undeliveredLog.TryPass("failed", out _))
                StreamsLog.UndeliveredFailed(_context.Logger, Name, error);
        }
    }

    private SharedFrame? EncodeIfSubscribed(T datum) => _core.ActiveCount > 0 ? Encode(datum) : null;

    private SharedFrame Encode(T datum) => _context.Frames.Encode(datum, _codec, _maxDatumBytes);

    private async ValueTask WaitInQueueAsync(PendingSend<T> pending, CancellationToken cancellationToken)
    {
        try
        {
            await pending.Completion.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            bool withdrawn;
            lock (_lock)
            {
                withdrawn = pending.Node is not null;
                if (withdrawn)
                    Withdraw(pending);
            }

            if (withdrawn)
            {
                ProcessSendQueue();
                throw;
            }

            // The send was served concurrently with the cancellation, so report its real result.
            await pending.Completion.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <summary>Removes a send from the queue and releases its frame. The caller must hold the lock.</summary>
    private PendingSend<T> Withdraw(PendingSend<T> pending)
    {
        if (pending.Node is { } node)
        {
            _sendQueue.Remove(node);
            OnSendQueueChanged(pending.Recipients, -1);
        }

        pending.Node = null;
        pending.Frame?.Release();
        pending.Frame = null;
        return pending;
    }

    private readonly LagHistory _lags = new();

    /// <inheritdoc/>
    public override IReadOnlyList<ConsumerLag> Lags
    {
        get
        {
            lock (_lock)
                return _lags.Read(_subscriptions.Select(static s => (s.ConsumerId, (long)s.Backlog.Count)), _context.Now);
        }
    }

    /// <summary>Records messages that a slow consumer missed. The caller must hold the lock.</summary>
    private void RecordMissed(PeerId consumer, long missed)
    {
        if (missed > 0 && _lags.Add(consumer, missed, _context.Now))
            _context.RecordEvent(new NodeEvent(NodeEventKind.TooSlow, consumer) { Subject = StreamId, SubjectName = StreamId.Name ?? "" });
    }
}
