using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>Sends messages to selected subscriptions.</content>
internal sealed partial class ProducerDriver<T>
{
    private int _queuedAddressedSends;

    /// <summary>
    /// Sends a message to selected subscriptions, and completes once the message is buffered. The send may overtake queued sends to other
    /// recipients, so that a consumer with a full buffer does not block the other consumers.
    /// </summary>
    public ValueTask SendToAsync(List<Backlog> recipients, T datum, ProducerHandle handle)
    {
        if (_closed || handle.IsClosed)
            return ValueTask.FromException(ClosedException());
        if (recipients.Count == 0)
            return ValueTask.CompletedTask;
        PublishEffects effects = default;
        PendingSend<T>? pending = null;
        var frame = Encode(datum);
        bool isClosed;
        lock (_lock)
        {
            isClosed = _closed || handle.IsClosed;
            if (!isClosed && _sendQueue.Count == _queuedAddressedSends && !recipients.Exists(static backlog => backlog.QueuedSends > 0) && _core.HasCapacityFor(recipients))
            {
                _core.PublishTo(recipients, frame, ref effects);
                if (effects.HasWritersToWake)
                    effects.PreferInlineWrite(_context.Now);
            }
            else if (!isClosed)
            {
                pending = new PendingSend<T>(datum, frame, handle, _context.Scheduler) { Recipients = recipients };
                pending.Node = _sendQueue.AddLast(pending);
                OnSendQueueChanged(recipients, 1);
                OnSenderBlocked();
            }
        }

        if (pending is not null)
            return WaitInQueueAsync(pending, CancellationToken.None);
        effects.Run();
        frame.Release();
        return isClosed ? ValueTask.FromException(ClosedException()) : ValueTask.CompletedTask;
    }

    /// <summary>Updates the counters after a send enters (+1) or leaves (-1) the send queue. The caller must hold the lock.</summary>
    private void OnSendQueueChanged(List<Backlog>? recipients, int change)
    {
        if (recipients is not null)
        {
            _queuedAddressedSends += change;
            foreach (var backlog in recipients)
                backlog.QueuedSends += change;
        }

        _core.SetNextRecipients(_sendQueue.First?.Value.Recipients);
    }
}
