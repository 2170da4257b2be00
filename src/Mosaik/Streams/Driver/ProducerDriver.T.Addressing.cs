using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>Sends messages to selected subscriptions.</content>
internal sealed partial class ProducerDriver<T>
{
    private int _queuedAddressedSendCount;

    /// <summary>
    /// Sends a message to selected subscriptions, identified by their backlogs (outgoing queues), and completes once it is buffered. The
    /// send may overtake queued sends to other recipients, so that a consumer with a full buffer does not block the others.
    /// </summary>
    public ValueTask SendToAsync(List<Backlog> recipients, T message, ProducerHandle handle)
    {
        if (_isClosed || handle.IsClosed)
            return ValueTask.FromException(CreateClosedException());
        if (recipients.Count == 0)
            return ValueTask.CompletedTask;
        PublishEffects deferredEffects = default;
        PendingSend<T>? pendingSend = null;
        var frame = Encode(message);
        bool isClosed;
        lock (_lock)
        {
            isClosed = _isClosed || handle.IsClosed;
            // Overtake only if every queued send is addressed (has a recipient list), and none shares a recipient with this send.
            if (!isClosed && _sendQueue.Count == _queuedAddressedSendCount && !recipients.Exists(static backlog => backlog.QueuedSendCount > 0) && _core.HasCapacityFor(recipients))
            {
                _core.PublishTo(recipients, frame, ref deferredEffects);
                if (deferredEffects.HasWritersToWake)
                    deferredEffects.PreferInlineWrite(_context.Now);
            }
            else if (!isClosed)
            {
                pendingSend = new PendingSend<T>(message, frame, handle, _context.Scheduler) { Recipients = recipients };
                pendingSend.QueueNode = _sendQueue.AddLast(pendingSend);
                OnSendQueueChanged(recipients, 1);
                OnSenderBlocked();
            }
        }

        if (pendingSend is not null)
            return WaitInQueueAsync(pendingSend, CancellationToken.None);
        deferredEffects.Apply();
        frame.Release();
        return isClosed ? ValueTask.FromException(CreateClosedException()) : ValueTask.CompletedTask;
    }

    /// <summary>Updates the counters after a send enters (+1) or leaves (-1) the send queue. The caller must hold the lock.</summary>
    private void OnSendQueueChanged(List<Backlog>? recipients, int delta)
    {
        if (recipients is not null)
        {
            _queuedAddressedSendCount += delta;
            foreach (var backlog in recipients)
                backlog.QueuedSendCount += delta;
        }

        _core.SetNextRecipients(_sendQueue.First?.Value.Recipients);
    }
}
