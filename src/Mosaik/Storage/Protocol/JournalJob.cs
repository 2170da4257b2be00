using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Storage.Protocol;

/// <summary>Disk I/O that <see cref="JournalCore"/> requests and <see cref="JournalWriter"/> performs.</summary>
/// <remarks>At most three jobs run at once: one <see cref="Batch"/>, one <see cref="Preallocate"/>, and one <see cref="Snapshot"/> or
/// <see cref="DeleteObsolete"/>.</remarks>
internal abstract record JournalJob
{
    /// <summary>A job that appends to the current segment and fsyncs it.</summary>
    /// <param name="Changes">The changes since the previous batch.</param>
    /// <param name="HardState">Raft's persistent state, which supplies the term, vote and commit index for the batch's header.</param>
    public abstract record Batch(JournalBatch Changes, HardState HardState) : JournalJob;

    public sealed record Append(JournalBatch Changes, HardState HardState) : Batch(Changes, HardState);

    /// <summary>
    /// Writes a final batch to the current segment, publishes the finished snapshot, and starts a new segment with the entries after the
    /// snapshot.
    /// </summary>
    /// <param name="Changes">
    /// The changes since the previous batch. They are written to the old segment, so that replay can fall back to the older snapshot if the
    /// new snapshot is corrupted.
    /// </param>
    /// <param name="HardState">The hard state for the headers of <paramref name="Changes"/> and <paramref name="Suffix"/>.</param>
    /// <param name="Point">The position of the snapshot.</param>
    /// <param name="Suffix">The first batch of the new segment: the entries and metadata that the snapshot does not include.</param>
    /// <param name="ContainsLogEntries">Whether the snapshot consists of log entries, because the state machine cannot take snapshots.</param>
    public sealed record Checkpoint(JournalBatch Changes, HardState HardState, SnapshotPoint Point, JournalBatch Suffix, bool ContainsLogEntries)
        : Batch(Changes, HardState);

    /// <summary>Writes the last changes before a rollback, and then copies the journal (<see cref="LostStates"/>).</summary>
    public sealed record SetAside(JournalBatch Changes, HardState HardState, LostEntries Lost) : Batch(Changes, HardState);

    /// <summary>Fills the next segment with zeros, so that later fsyncs write no file system metadata.</summary>
    public sealed record Preallocate(long Bytes) : JournalJob;

    /// <summary>Deletes the files that the last checkpoint made obsolete. As a separate job, it does not delay log writes.</summary>
    public sealed record DeleteObsolete : JournalJob;

    /// <summary>A job on the temporary file of a snapshot.</summary>
    public abstract record Snapshot : JournalJob;

    /// <summary>Appends chunks to the snapshot file, and fsyncs the file after the last chunk.</summary>
    public sealed record WriteChunks(IReadOnlyList<ArraySegment<byte>> Chunks, bool IsLast) : Snapshot
    {
        /// <summary>Chunks for the snapshot's <see cref="IndexKeyFile"/>.</summary>
        public IReadOnlyList<ArraySegment<byte>> IndexKeys { get; init; } = [];
    }

    /// <summary>Deletes an unfinished snapshot. After an error, it also deletes all index keys, because the next attempt may need their space.</summary>
    public sealed record Discard(bool IsAfterError) : Snapshot;
}
