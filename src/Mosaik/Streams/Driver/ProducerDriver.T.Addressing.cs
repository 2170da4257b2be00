using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

// Addressed sends: messages for selected subscriptions instead of all of them. Each subscription has a bounded buffer, its backlog. A send
// that cannot be buffered yet waits in the producer's _sendQueue (backpressure).
internal sealed partial class ProducerDriver<T>
{
    private int _queuedAddressedSendCount;

    /// <summary>
    /// Sends a message to the subscriptions with the given backlogs, and completes once it is buffered. The send may overtake queued sends
    /// to other recipients, so that a consumer with a full backlog does not block the others.
    /// </summary>
    public ValueTask SendToAsync(List<Backlog> recipients, T message, ProducerHandle handle)
    {
        if (_isClosed || handle.IsClosed)
            return ValueTask.FromException(CreateClosedException());
        if (recipients.Count == 0)
            return ValueTask.CompletedTask;
        PublishEffects deferredEffects = default; // wakes the subscriptions' writers after the lock is released
        PendingSend<T>? pendingSend = null;
        var frame = Encode(message);
        bool isClosed;
        lock (_lock)
        {
            isClosed = _isClosed || handle.IsClosed;
            if (!isClosed && CanOvertakeQueuedSends(recipients) && _core.HasCapacityFor(recipients))
            {
                _core.PublishTo(recipients, frame, ref deferredEffects);
                if (deferredEffects.HasWritersToWake)
                    deferredEffects.PreferInlineWrite(_context.Now); // if possible, this thread writes instead of waking the first writer
            }
            else if (!isClosed)
            {
                pendingSend = new PendingSend<T>(message, frame, handle, _context.Scheduler) { Recipients = recipients };
                pendingSend.QueueNode = _sendQueue.AddLast(pendingSend);
                OnSendQueueChanged(recipients, delta: 1);
                OnSenderBlocked();
            }
        }

        if (pendingSend is not null)
            return WaitInQueueAsync(pendingSend, CancellationToken.None);
        deferredEffects.Apply();
        frame.Release();
        return isClosed ? ValueTask.FromException(CreateClosedException()) : ValueTask.CompletedTask;
    }

    // Overtaking preserves each subscription's order only if every queued send is addressed, and none shares a recipient with the new send.
    private bool CanOvertakeQueuedSends(List<Backlog> recipients) =>
        _sendQueue.Count == _queuedAddressedSendCount && !recipients.Exists(static backlog => backlog.QueuedSendCount > 0);

    /// <summary>Updates the counters after a send enters (+1) or leaves (-1) the send queue. The caller must hold the lock.</summary>
    private void OnSendQueueChanged(List<Backlog>? recipients, int delta)
    {
        if (recipients is not null)
        {
            _queuedAddressedSendCount += delta;
            foreach (var backlog in recipients)
                backlog.QueuedSendCount += delta;
        }

        // Only the recipients of the first queued send determine backpressure. Null means all subscriptions.
        _core.SetNextRecipients(_sendQueue.First?.Value.Recipients);
    }
}
