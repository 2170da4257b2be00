using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Journal;

/// <summary>A log whose changes are noted for the next batch. The memory stays what everybody reads.</summary>
/// <param name="memory">Is filled with what the journal has, before anything is changed here.</param>
internal sealed class JournaledLog(ILogStore memory) : ILogStore
{
    private LogIndex? _pin;
    private long _bytesAtPin;

    /// <summary>What has changed since <see cref="Take"/>.</summary>
    public JournalBatch Notes { get; private set; } = new();

    /// <summary>
    /// Up to where the log is still as it was at <see cref="Take"/>: that flush must not vouch for entries that have replaced its own.
    /// </summary>
    public LogIndex Intact { get; private set; }

    /// <summary>Up to where the disk is known to have the entries that are in memory.</summary>
    public LogIndex Flushed { get; set; }

    /// <summary>Whether the log begins behind a state of another member: no batch can say that before the state is on the disk.</summary>
    public bool IsReplaced { get; private set; }

    /// <summary>Whether the pinned entry was taken back, so that a state at it is of no use.</summary>
    public bool IsPinLost { get; private set; }

    /// <summary>Bytes of all entries that were ever appended, in earlier lives too.</summary>
    public long EntryBytes { get; set; }

    /// <summary>Those since <see cref="Pin"/>.</summary>
    public long PinnedBytes => _pin is null ? 0 : EntryBytes - _bytesAtPin;

    /// <summary>Whether entries begin with their <see cref="EntryKind"/>, as in Majority.</summary>
    public bool HasKinds { get; set; }

    /// <summary>The log itself.</summary>
    public ILogStore Memory => memory;

    public LogRange Available => memory.Available;

    public LogCursor Last => memory.Last;

    /// <summary>Gives the notes away; the next ones go into an empty batch.</summary>
    public JournalBatch Take(JournalBatch empty)
    {
        (var notes, Notes, Intact, IsReplaced) = (Notes, empty, Last.Index, false);
        return notes;
    }

    /// <summary>Keeps the entries behind an index while the state at it is saved: the journal will go on with them. Null = none.</summary>
    public void Pin(LogIndex? index) => (_pin, _bytesAtPin, IsPinLost) = (index, EntryBytes, false);

    public LogIndex Append(Term term, ReadOnlyMemory<byte> entry)
    {
        var index = memory.Append(term, entry);
        EntryBytes += entry.Length;
        if (!IsReplaced)
            Notes.Append(index, term, entry);
        if (!IsReplaced && HasKinds && RosterEntry.IsSized(entry.Span))
            Notes.MarkResized();
        return index;
    }

    public bool TryGet(LogIndex index, out LogEntry entry) => memory.TryGet(index, out entry);

    public IReadOnlyList<LogEntry> GetRange(LogRange range) => memory.GetRange(range);

    public Term? TermAt(LogIndex index) => memory.TermAt(index);

    public void Truncate(LogIndex at)
    {
        memory.Truncate(at);
        if (Intact > Last.Index)
            Intact = Last.Index;
        if (Flushed > Last.Index)
            Flushed = Last.Index;
        IsPinLost |= _pin > Last.Index;
        if (!IsReplaced)
            Notes.Truncate(Last.Index.Next);
    }

    public void PrunePrefix(LogIndex upTo) => memory.PrunePrefix(_pin is { } pin && pin < upTo ? pin : upTo);

    public void ResetTo(LogCursor cursor)
    {
        memory.ResetTo(cursor);
        Replace();
    }

    /// <summary>
    /// The journal was opened again after a failed write, which may or may not have reached the disk. Notes everything after
    /// <see cref="Flushed"/> again, or asks for a snapshot if those entries are gone.
    /// </summary>
    /// <param name="onDisk">The entries that the journal has.</param>
    public void Resume(LogRange onDisk)
    {
        Pin(null);
        if (IsReplaced || Flushed < onDisk.Start || Flushed < memory.Available.Start)
        {
            Replace();
            return;
        }

        Notes.Clear();
        Notes.Truncate(Flushed.Next);
        for (var index = Flushed.Next; memory.TryGet(index, out var entry); index = index.Next)
            Notes.Append(index, entry.Term, entry.Bytes);
    }

    private void Replace()
    {
        Notes.Clear();
        (Intact, Flushed, IsReplaced, IsPinLost, _pin) = (LogIndex.Zero, LogIndex.Zero, true, true, null);
    }
}
