using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Waiting;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The changes of the log that wait for the next batch, and how much of the log is durable.</summary>
/// <param name="last">The last entry of the journal that was opened.</param>
/// <param name="hasEntryKinds">The value for <see cref="JournalBatch.HasEntryKinds"/>.</param>
internal sealed class PendingLog(LogIndex last, bool hasEntryKinds)
{
    private LogIndex _last = last;
    private JournalBatch _spare = new() { HasEntryKinds = hasEntryKinds };

    // The end of the batch in flight. A truncation lowers it, because that batch does not contain the entries that replace its own.
    private LogIndex _inFlight = last;

    /// <summary>The changes since the last batch began.</summary>
    public JournalBatch Batch { get; private set; } = new() { HasEntryKinds = hasEntryKinds };

    /// <summary>The durable index: up to here, the log on the disk matches the log in memory.</summary>
    public LogIndex Durable { get; private set; } = last;

    /// <summary>Whether the log follows a snapshot that is not on the disk yet. Until it is, no change of the log can be written.</summary>
    public bool NeedsSnapshot { get; private set; }

    /// <summary>Adds the changes of a request.</summary>
    public void Add(WriteRequest request)
    {
        var expected = request.TruncateFrom ?? _last.Next;
        Invariant.Always(request.ReplacesLog || request.FirstIndex == expected, "a write request continues the log of the previous one");
        _last = new LogIndex(request.FirstIndex.Value + (ulong)request.Entries.Count - 1);
        if (request.ReplacesLog)
            Replace();
        if (request.TruncateFrom is { Previous: var kept })
        {
            _inFlight = _inFlight < kept ? _inFlight : kept;
            Durable = Durable < kept ? Durable : kept;
        }

        if (!NeedsSnapshot)
            Batch.Add(request);
    }

    /// <summary>Returns the changes for a batch, which are empty while <see cref="NeedsSnapshot"/>.</summary>
    /// <param name="isCheckpoint">Whether the batch publishes a snapshot, and therefore contains the whole log after it.</param>
    public JournalBatch BeginBatch(bool isCheckpoint)
    {
        (Batch, _spare) = (_spare, Batch);
        NeedsSnapshot &= !isCheckpoint;
        if (!NeedsSnapshot)
            _inFlight = _last;
        return _spare;
    }

    /// <summary>Advances the durable index after the batch in flight was fsynced.</summary>
    public void EndBatch()
    {
        _spare.Clear();
        Durable = _inFlight;
    }

    /// <summary>
    /// The journal was opened again after a failed batch, which may or may not have reached the disk. Writes everything after
    /// <see cref="Durable"/> again, or asks for a snapshot if those entries have been pruned.
    /// </summary>
    /// <param name="onDisk">The entries that the journal has.</param>
    /// <param name="log">The log in memory.</param>
    public void Resume(LogRange onDisk, ILogStore log)
    {
        _spare.Clear();
        if (NeedsSnapshot || Durable < onDisk.Start || Durable < log.Available.Start)
        {
            Replace();
            return;
        }

        Batch.Clear();
        Batch.Truncate(Durable.Next);
        Batch.Append(log, after: Durable, _last);
    }

    private void Replace()
    {
        Batch.Clear();
        _inFlight = Durable = LogIndex.Zero;
        NeedsSnapshot = true;
    }
}
