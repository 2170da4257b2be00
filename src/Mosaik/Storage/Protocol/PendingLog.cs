using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Waiting;

namespace Mosaik.Storage.Protocol;

/// <summary>Buffers log changes until the next batch is written to disk, and tracks how much of the log is durable.</summary>
/// <remarks>Two batches alternate: <see cref="Batch"/> collects new changes, while the in-flight batch is being written.</remarks>
/// <param name="lastIndex">The index of the last entry in the journal (the log on disk) when the journal was opened.</param>
/// <param name="hasEntryKinds">Whether each entry starts with a byte that gives its kind, as in Majority mode.</param>
internal sealed class PendingLog(LogIndex lastIndex, bool hasEntryKinds)
{
    private LogIndex _lastIndex = lastIndex;
    private JournalBatch _inFlightBatch = new() { HasEntryKinds = hasEntryKinds };

    // The index that becomes durable when the in-flight batch completes. Truncating the log lowers this index, because the replacement
    // entries are not in that batch.
    private LogIndex _inFlightIndex = lastIndex;

    /// <summary>The changes since the last batch began.</summary>
    public JournalBatch Batch { get; private set; } = new() { HasEntryKinds = hasEntryKinds };

    /// <summary>The highest index up to which the log on disk matches the log in memory.</summary>
    public LogIndex DurableIndex { get; private set; } = lastIndex;

    /// <summary>
    /// Whether the log in memory no longer continues the log on disk, for example because another member's snapshot has replaced it. No log
    /// change can be written until a snapshot is saved.
    /// </summary>
    public bool DependsOnUnsavedSnapshot { get; private set; }

    public void Add(WriteRequest request)
    {
        var expectedIndex = request.TruncateFrom ?? _lastIndex.Next;
        Invariant.Always(request.ReplacesLog || request.FirstIndex == expectedIndex, "a write request continues the log of the previous one");
        _lastIndex = new LogIndex(request.FirstIndex.Value + (ulong)request.Entries.Count - 1);
        if (request.ReplacesLog)
            ResetAndRequireSnapshot();
        if (request.TruncateFrom is { Previous: var lastRetainedIndex })
        {
            _inFlightIndex = _inFlightIndex < lastRetainedIndex ? _inFlightIndex : lastRetainedIndex;
            DurableIndex = DurableIndex < lastRetainedIndex ? DurableIndex : lastRetainedIndex;
        }

        if (!DependsOnUnsavedSnapshot)
            Batch.Add(request);
    }

    /// <summary>Takes the buffered changes for writing. The result is empty while <see cref="DependsOnUnsavedSnapshot"/> is true.</summary>
    /// <param name="isCheckpoint">Whether this write also switches to a saved snapshot, and writes all entries after it.</param>
    public JournalBatch BeginBatch(bool isCheckpoint)
    {
        (Batch, _inFlightBatch) = (_inFlightBatch, Batch);
        DependsOnUnsavedSnapshot &= !isCheckpoint;
        if (!DependsOnUnsavedSnapshot)
            _inFlightIndex = _lastIndex;
        return _inFlightBatch;
    }

    /// <summary>Removes the buffered changes, so that they can be written separately from the later ones.</summary>
    public JournalBatch DetachBatch()
    {
        var batch = Batch;
        Batch = new() { HasEntryKinds = hasEntryKinds };
        return batch;
    }

    /// <summary>Advances the durable index after the batch in flight was fsynced.</summary>
    public void EndBatch()
    {
        _inFlightBatch.Clear();
        DurableIndex = _inFlightIndex;
    }

    /// <summary>
    /// Recovers from a failed batch, which may or may not have reached the disk. Buffers all entries after <see cref="DurableIndex"/> again, or
    /// requests a snapshot if those entries have been pruned.
    /// </summary>
    /// <param name="storedRange">The range of entries in the reopened journal.</param>
    /// <param name="log">The log in memory.</param>
    public void Resume(LogRange storedRange, ILogStore log)
    {
        _inFlightBatch.Clear();
        if (DependsOnUnsavedSnapshot || DurableIndex < storedRange.Start || DurableIndex < log.Available.Start)
        {
            ResetAndRequireSnapshot();
            return;
        }

        Batch.Clear();
        Batch.Truncate(DurableIndex.Next);
        Batch.Append(log, after: DurableIndex, _lastIndex);
    }

    private void ResetAndRequireSnapshot()
    {
        Batch.Clear();
        _inFlightIndex = DurableIndex = LogIndex.Zero;
        DependsOnUnsavedSnapshot = true;
    }
}
