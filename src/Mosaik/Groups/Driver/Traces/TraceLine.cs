using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Traces;

/// <summary>Queues trace context records for one peer, and sends them over a link that is closed when idle.</summary>
internal sealed class TraceLine(PeerId peer, GroupsContext context, Func<PeerId, CancellationToken, ValueTask<Link>> openAsync)
{
    /// <summary>The maximum number of queued records.</summary>
    public const int Capacity = 4096;

    /// <summary>The delay between messages, during which records are batched.</summary>
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(50);

    /// <summary>How long an idle link stays open. The receiver waits twice as long.</summary>
    private static readonly TimeSpan Idle = TraceNotesHandler.Patience / 2;

    /// <summary>How long nothing is sent after a failure. The peer may run an old version or be stopping.</summary>
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    private readonly Mailbox<TraceNote> _notes = new(Capacity, context.Scheduler);
    private readonly Signal _added = new(context.Scheduler, context.TimeProvider);
    private readonly Signal _pause = new(context.Scheduler, context.TimeProvider);
    private bool _isSilent;
    private bool _isLast;

    public PeerId Peer => peer;

    public bool HasNotes => _notes.Count > 0;

    /// <summary>Queues a record. Returns false if the queue is full.</summary>
    public bool TryAdd(in TraceNote note)
    {
        if (Volatile.Read(ref _isSilent))
            return true; // the peer does not accept records, so this is not counted as a drop
        if (!_notes.TryPost(note))
            return false;
        _added.Set();
        return true;
    }

    /// <summary>Makes the sender flush the queue without delays, and then stop.</summary>
    public void Finish()
    {
        Volatile.Write(ref _isLast, true);
        _added.Set();
        _pause.Set();
    }

    /// <summary>Sends records until the idle timeout. It does not throw.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            await TellAsync(stop).ConfigureAwait(false);
        }
        catch (MosaikException error)
        {
            GroupsLog.TracesNotTaken(context.Logger, peer, error.Message);
            await BeSilentAsync(stop).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    private async Task TellAsync(CancellationToken stop)
    {
        var link = await Deadline.RunAsync(context.TimeProvider, Limit, "Connecting", peer, token => openAsync(peer, token), stop).ConfigureAwait(false);
        await using var closing = link.ConfigureAwait(false);
        do
        {
            while (HasNotes)
            {
                using var deadline = new Deadline(context.TimeProvider, Limit, "Sending trace context", peer, null, stop);
                await link.SendRawAsync(TakeMessage(), deadline).ConfigureAwait(false);
                if (!Volatile.Read(ref _isLast))
                    await _pause.WaitAsync(Pace, stop).ConfigureAwait(false);
            }
        }
        while (!Volatile.Read(ref _isLast) && await _added.WaitAsync(Idle, stop).ConfigureAwait(false));

        // Closing the link would discard unacknowledged data.
        using var last = new Deadline(context.TimeProvider, Limit, "Sending the remaining trace context", peer, null, stop);
        await link.WaitAllAcknowledgedAsync(last.Token).ConfigureAwait(false);
    }

    private byte[] TakeMessage()
    {
        List<TraceNote> notes = [];
        while (notes.Count < TraceNotesCodec.MaxNotes && _notes.TryRead(out var note))
            notes.Add(note);
        return TraceNotesCodec.Encode(CollectionsMarshal.AsSpan(notes));
    }

    private async Task BeSilentAsync(CancellationToken stop)
    {
        Volatile.Write(ref _isSilent, true);
        try
        {
            await _pause.WaitAsync(Silence, stop).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }

        while (_notes.TryRead(out _))
        {
            // Discard the records, which are stale by now.
        }

        Volatile.Write(ref _isSilent, false);
    }
}
