using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Waiting;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Buffers log changes until the next batch is written to disk, and tracks how much of the log is durable.</summary>
/// <param name="last">The index of the last entry on disk when the journal was opened.</param>
/// <param name="hasEntryKinds">The value for <see cref="JournalBatch.HasEntryKinds"/>.</param>
internal sealed class PendingLog(LogIndex last, bool hasEntryKinds)
{
    private LogIndex _last = last;
    private JournalBatch _spare = new() { HasEntryKinds = hasEntryKinds };

    // The index that becomes durable when the in-flight batch completes. Truncating the log lowers this index, because the replacement
    // entries are not in that batch.
    private LogIndex _inFlight = last;

    /// <summary>The changes since the last batch began.</summary>
    public JournalBatch Batch { get; private set; } = new() { HasEntryKinds = hasEntryKinds };

    /// <summary>The highest index up to which the log on disk matches the log in memory.</summary>
    public LogIndex Durable { get; private set; } = last;

    /// <summary>Whether the log continues from an unsaved snapshot. No log change can be written until that snapshot is saved.</summary>
    public bool NeedsSnapshot { get; private set; }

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

    /// <summary>Takes the buffered changes for writing. The result is empty while <see cref="NeedsSnapshot"/> is true.</summary>
    /// <param name="isCheckpoint">Whether this write also publishes a snapshot, together with all entries after the snapshot.</param>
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
    /// Recovers from a failed batch, which may or may not have reached the disk. Buffers all entries after <see cref="Durable"/> again, or
    /// requests a snapshot if those entries have been pruned.
    /// </summary>
    /// <param name="onDisk">The range of entries in the reopened journal.</param>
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
