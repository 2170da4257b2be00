using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>Datums for some of the subscriptions.</content>
internal sealed partial class ProducerDriver<T>
{
    private int _addressedInLine;

    /// <summary>
    /// Completes once the datum is accepted. It overtakes waiting datums if none of them is for one of its recipients, so a consumer with a
    /// full buffer does not hold up the others.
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

    /// <summary>Under the lock: a datum has entered or left the line.</summary>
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
