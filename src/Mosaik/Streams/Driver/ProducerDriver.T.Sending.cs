using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>
/// The senders' side: accept a datum now, or wait in line. Encoding is user code and happens before the lock, and not while nobody is
/// subscribed. Who finds under the lock that the bytes are needed after all leaves it, encodes, and begins again.
/// </content>
internal sealed partial class ProducerDriver<T>
{
    /// <summary>Accepts the datum now or says why not; never waits.</summary>
    public SendResult TrySend(T datum, ProducerHandle handle)
    {
        if (_closed || handle.IsClosed)
            return SendResult.Closed;
        if (!_online)
            return SendResult.Offline;
        PublishEffects effects = default;
        SendResult result;
        var frame = EncodeIfWanted(datum);
        for (; ; frame = Encode(datum))
        {
            lock (_lock)
            {
                result = Admit(handle);
                if (result == SendResult.Full)
                    NoteBlocked();
                if (result != SendResult.Accepted || TryPublish(datum, frame, ref effects))
                    break;
            }
        }

        Run(ref effects, datum);
        frame?.Release();
        return result;
    }

    /// <summary>Completes once the datum is accepted; earlier senders come first.</summary>
    public ValueTask SendAsync(T datum, ProducerHandle handle, CancellationToken cancellationToken)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        PublishEffects effects = default;
        PendingSend<T>? pending = null;
        SendResult result;
        var frame = EncodeIfWanted(datum);
        while (true)
        {
            lock (_lock)
            {
                result = Admit(handle);
                if (result == SendResult.Closed || (result == SendResult.Accepted && TryPublish(datum, frame, ref effects)))
                    break;
                if (frame is not null)
                {
                    // The line takes over the frame.
                    pending = new PendingSend<T>(datum, frame, handle, _context.Scheduler);
                    pending.Node = _line.AddLast(pending);
                    NoteBlocked();
                    break;
                }
            }

            try
            {
                frame = Encode(datum);
            }
            catch (Exception error) when (error is DatumEncodingException or DatumTooLargeException)
            {
                return ValueTask.FromException(error); // programs that write ahead of their consumers look for it in the task
            }
        }

        if (pending is not null)
            return WaitInLineAsync(pending, cancellationToken);
        Run(ref effects, datum);
        frame?.Release();
        return result == SendResult.Closed ? ValueTask.FromException(ClosedException()) : ValueTask.CompletedTask;
    }

    /// <summary>Completes, in line with the other senders, when a datum would be accepted; accepts none.</summary>
    public ValueTask WaitForRoomAsync(ProducerHandle handle, CancellationToken cancellationToken)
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
            pending.Node = _line.AddLast(pending);
            NoteBlocked();
        }

        return WaitInLineAsync(pending, cancellationToken);
    }

    /// <summary>Ends the waits of a handle that was disposed.</summary>
    public void FailWaitsOf(ProducerHandle handle)
    {
        List<PendingSend<T>> ended = [];
        lock (_lock)
        {
            for (var node = _line.First; node is not null;)
            {
                var next = node.Next;
                if (node.Value.Handle == handle)
                    ended.Add(Withdraw(node.Value));
                node = next;
            }

            HasWithdrawn |= ended.Count > 0;
        }

        foreach (var pending in ended)
            pending.Completion.TrySetException(ClosedException());
        ServeLine();
    }

    /// <summary>Serves as many waiting senders as there is room for, in order. Whoever makes room calls it.</summary>
    private void ServeLine()
    {
        while (true)
        {
            PublishEffects effects = default;
            PendingSend<T> pending;
            SharedFrame? frame;
            lock (_lock)
            {
                if (_line.First is not { } first || !_online || !_core.HasRoom)
                {
                    // Those who go on waiting keep the stall clock running: the room that was made may have stopped it.
                    if (_line.Count > 0 && _online)
                        NoteBlocked();
                    return;
                }

                pending = first.Value;
                frame = pending.Frame;
                pending.Frame = null;
                Withdraw(pending);
                if (frame is not null && pending.Recipients is { } recipients)
                    _core.PublishTo(recipients, frame, ref effects);
                else if (frame is not null)
                    Publish(pending.Datum!, frame, ref effects); // who has a frame has its datum
            }

            // The sender first: what the effects make room for comes after it.
            pending.Completion.TrySetResult();
            Run(ref effects, pending.Datum!); // undelivered is what was published, so there is one
            frame?.Release();
        }
    }

    /// <summary>Under the lock: a datum is accepted if nobody is before it and somebody has room.</summary>
    private SendResult Admit(ProducerHandle handle) =>
        _closed || handle.IsClosed ? SendResult.Closed
        : !_online ? SendResult.Offline
        : _line.Count == 0 && _core.HasRoom ? SendResult.Accepted
        : SendResult.Full;

    /// <summary>
    /// Under the lock: publishes for a sender that is there in person. False when a consumer has come since the look that decided
    /// not to encode.
    /// </summary>
    private bool TryPublish(T datum, SharedFrame? frame, ref PublishEffects effects)
    {
        if (frame is null)
            return effects.IsUndelivered = _core.ActiveCount == 0;
        Publish(datum, frame, ref effects);
        if (effects.Wakes)
            effects.StandIn(_context.Now);
        return true;
    }

    /// <summary>Under the lock.</summary>
    private void Publish(T datum, SharedFrame frame, ref PublishEffects effects)
    {
        effects.IsUndelivered = _core.Publish(frame, _criteria.Evaluate(datum), ref effects) == 0;
        if (effects.Skipped > 0)
            foreach (var subscription in _subscriptions)
                NoteMissed(subscription.ConsumerId, subscription.ShowDropped());
    }

    /// <summary>Outside the lock: what a publish asks for.</summary>
    private void Run(ref PublishEffects effects, T datum)
    {
        effects.Run();
        if (effects.Skipped > 0)
            _context.Metrics.Dropped(Labels, effects.Skipped);
        if (effects.IsUndelivered)
            Undelivered(datum);
    }

    /// <summary>Nobody wanted the datum.</summary>
    private void Undelivered(T datum)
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
            // User code: the datum was accepted, so the sender has nothing to do with it.
            if (_undeliveredLog.TryPass("failed", out _))
                StreamsLog.UndeliveredFailed(_context.Logger, Name, error);
        }
    }

    private SharedFrame? EncodeIfWanted(T datum) => _core.ActiveCount > 0 ? Encode(datum) : null;

    private SharedFrame Encode(T datum) => _context.Frames.Encode(datum, _codec, _maxDatumBytes);

    private async ValueTask WaitInLineAsync(PendingSend<T> pending, CancellationToken cancellationToken)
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
                ServeLine();
                throw;
            }

            // Served at the same moment: the datum is on its way, so the wait ends as its service did.
            await pending.Completion.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        }
    }

    /// <summary>Under the lock: takes a sender out of the line and releases what it holds.</summary>
    private PendingSend<T> Withdraw(PendingSend<T> pending)
    {
        if (pending.Node is { } node)
        {
            _line.Remove(node);
            NoteLine(pending.Recipients, -1);
        }

        pending.Node = null;
        pending.Frame?.Release();
        pending.Frame = null;
        return pending;
    }
}
