using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Traces;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Traces;

/// <summary>The notes for one node, and the link that takes them there. It is open while there is something to tell.</summary>
internal sealed class TraceLine(PeerId peer, GroupsContext context, Func<PeerId, CancellationToken, ValueTask<Link>> openAsync)
{
    /// <summary>Most notes that wait.</summary>
    public const int Capacity = 4096;

    /// <summary>The time between two messages, in which notes gather.</summary>
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(50);

    /// <summary>How long a link is kept without notes; the other end waits twice as long.</summary>
    private static readonly TimeSpan Idle = TraceNotesHandler.Patience / 2;

    /// <summary>How long a node that does not take notes is left alone: it may be an old version, or stop.</summary>
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    private readonly Mailbox<TraceNote> _notes = new(Capacity, context.Scheduler);
    private readonly Signal _added = new(context.Scheduler, context.TimeProvider);
    private readonly Signal _pause = new(context.Scheduler, context.TimeProvider);
    private bool _isSilent;
    private bool _isLast;

    public PeerId Peer => peer;

    /// <summary>Whether there is something to tell.</summary>
    public bool HasNotes => _notes.Count > 0;

    /// <summary>Leaves a note; false if too many wait.</summary>
    public bool TryAdd(in TraceNote note)
    {
        if (Volatile.Read(ref _isSilent))
            return true; // nobody there wants it
        if (!_notes.TryPost(note))
            return false;
        _added.Set();
        return true;
    }

    /// <summary>What waits is told without pauses, and nothing after it.</summary>
    public void Finish()
    {
        Volatile.Write(ref _isLast, true);
        _added.Set();
        _pause.Set();
    }

    /// <summary>Tells until there has been nothing to tell for a while. Does not fail.</summary>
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
            // The node stops.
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

        // What is on its way when the link is closed is lost.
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
            // As above.
        }

        while (_notes.TryRead(out _))
        {
            // Their time is over.
        }

        Volatile.Write(ref _isSilent, false);
    }
}
