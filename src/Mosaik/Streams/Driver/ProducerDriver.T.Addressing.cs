using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>Sends messages to selected subscriptions.</content>
internal sealed partial class ProducerDriver<T>
{
    private int _addressedInLine;

    /// <summary>
    /// Sends a message to selected subscriptions, and completes once it is accepted. It overtakes queued sends that share none of its
    /// recipients, so a consumer with a full buffer does not block the others.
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
            if (!isClosed && _line.Count == _addressedInLine && !recipients.Exists(static backlog => backlog.InLine > 0) && _core.HasRoomFor(recipients))
            {
                _core.PublishTo(recipients, frame, ref effects);
                if (effects.Wakes)
                    effects.StandIn(_context.Now);
            }
            else if (!isClosed)
            {
                pending = new PendingSend<T>(datum, frame, handle, _context.Scheduler) { Recipients = recipients };
                pending.Node = _line.AddLast(pending);
                NoteLine(recipients, 1);
                NoteBlocked();
            }
        }

        if (pending is not null)
            return WaitInLineAsync(pending, CancellationToken.None);
        effects.Run();
        frame.Release();
        return isClosed ? ValueTask.FromException(ClosedException()) : ValueTask.CompletedTask;
    }

    /// <summary>Updates the counters after a send enters (+1) or leaves (-1) the send queue. The caller must hold the lock.</summary>
    private void NoteLine(List<Backlog>? recipients, int change)
    {
        if (recipients is not null)
        {
            _addressedInLine += change;
            foreach (var backlog in recipients)
                backlog.InLine += change;
        }

        _core.Await(_line.First?.Value.Recipients);
    }
}
