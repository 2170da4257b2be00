using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Traces;

/// <summary>
/// Finds out to which trace belongs what this member has applied. The log has no place for that, so notes of the callers' nodes
/// say it, mostly a moment after the commands were applied.
/// </summary>
/// <remarks>
/// <para>Batches and notes are kept for <see cref="Patience"/>. Each pair with common commands gives a span below the call. A batch
/// that no note was about when its time is over, or when others need its place, is a trace of its own: each batch is
/// seen, and none twice.</para>
/// <para>Owned by the group's loop. The owner makes <see cref="Spans"/> and clears them.</para>
/// </remarks>
internal sealed class TraceLedger
{
    /// <summary>Most batches that are kept.</summary>
    public const int MaxBatches = 4096;

    /// <summary>Most notes that wait for their commands.</summary>
    public const int MaxNotes = 1024;

    /// <summary>How long batches and notes are kept.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

    // Ascending by position and by time; those before the head are gone.
    private readonly List<Kept> _batches = [];
    private int _head;

    // Ascending by time.
    private readonly List<(TraceNote Note, TimeSpan Until)> _notes = [];

    /// <summary>What has been found.</summary>
    public List<ApplySpan> Spans { get; } = [];

    /// <summary>Notes whose commands did not come in time, were too long ago or found no place.</summary>
    public long Dropped { get; private set; }

    /// <summary>Whether nothing is kept.</summary>
    public bool IsEmpty => _head == _batches.Count && _notes.Count == 0;

    /// <summary>When <see cref="Advance"/> has something to give up.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            var batch = _head < _batches.Count ? _batches[_head].Until : TimeSpan.MaxValue;
            return _notes is [var (_, note), ..] && note < batch ? note : batch;
        }
    }

    /// <summary>This member has applied commands.</summary>
    public void Applied(in AppliedBatch batch, TimeSpan now)
    {
        if (_head < _batches.Count && batch.Range.Start <= _batches[^1].Batch.Range.End)
            Release(_batches.Count - _head); // the machine was rebuilt, and positions begin anew
        else if (_batches.Count - _head == MaxBatches)
            Release(1);
        var isClaimed = false;
        for (var i = 0; i < _notes.Count; i++)
        {
            var note = _notes[i].Note;
            var isMatch = TryMatch(note, batch);
            isClaimed |= isMatch;
            if (note.Range.End > batch.Range.End)
                continue;
            _notes.RemoveAt(i--);
            if (!isMatch)
                Dropped++; // of another history
        }

        _batches.Add(new Kept(batch, now + Patience) { IsClaimed = isClaimed });
    }

    /// <summary>A caller's node, which may be this one, says to which trace commands belong.</summary>
    public void Add(in TraceNote note, TimeSpan now)
    {
        var batches = CollectionsMarshal.AsSpan(_batches);
        var isFound = false;
        for (var i = FirstUpTo(note.Range.Start); i < batches.Length && batches[i].Batch.Range.Start <= note.Range.End; i++)
        {
            if (!TryMatch(note, batches[i].Batch))
                continue;
            batches[i].IsClaimed = true;
            isFound = true;
        }

        if (_head < batches.Length && note.Range.End <= batches[^1].Batch.Range.End)
        {
            if (!isFound)
                Dropped++;
            return;
        }

        // The commands, or the last of them, are still to come.
        if (_notes.Count == MaxNotes)
        {
            _notes.RemoveAt(0);
            Dropped++;
        }

        _notes.Add((note, now + Patience));
    }

    /// <summary>The batch with a position, if it is kept.</summary>
    public AppliedBatch? Find(LogIndex index)
    {
        var i = FirstUpTo(index);
        return i < _batches.Count && _batches[i].Batch.Range.Contains(index) ? _batches[i].Batch : null;
    }

    /// <summary>Gives up what has waited long enough.</summary>
    public void Advance(TimeSpan now)
    {
        var due = _head;
        while (due < _batches.Count && _batches[due].Until <= now)
            due++;
        Release(due - _head);
        var late = 0;
        while (late < _notes.Count && _notes[late].Until <= now)
            late++;
        _notes.RemoveRange(0, late);
        Dropped += late;
    }

    /// <summary>Nothing more will be applied.</summary>
    public void End()
    {
        Release(_batches.Count - _head);
        _notes.Clear();
    }

    /// <summary>The first kept batch that ends at a position or behind it.</summary>
    private int FirstUpTo(LogIndex index)
    {
        var (low, high) = (_head, _batches.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (_batches[middle].Batch.Range.End < index)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }

    private bool TryMatch(in TraceNote note, in AppliedBatch batch)
    {
        var start = Math.Max(note.Range.Start.Value, batch.Range.Start.Value);
        var end = Math.Min(note.Range.End.Value, batch.Range.End.Value);
        if (start > end || note.Term != batch.Term)
            return false;
        Spans.Add(new ApplySpan(note.Call, batch with { Range = LogRange.Of(start, end) }));
        return true;
    }

    /// <summary>Forgets the oldest batches.</summary>
    private void Release(int count)
    {
        for (; count > 0; count--)
        {
            var oldest = _batches[_head++];
            if (!oldest.IsClaimed)
                Spans.Add(new ApplySpan(default, oldest.Batch));
        }

        if (_head < _batches.Count && _head < MaxBatches)
            return;
        _batches.RemoveRange(0, _head);
        _head = 0;
    }

    [StructLayout(LayoutKind.Auto)]
    private record struct Kept(AppliedBatch Batch, TimeSpan Until)
    {
        public bool IsClaimed { get; set; }
    }
}
