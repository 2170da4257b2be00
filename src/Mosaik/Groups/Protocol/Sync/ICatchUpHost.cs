using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Rust;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>The Raft operations with which a <see cref="CatchUp"/> repairs the log of this member when it lags or has diverged.</summary>
/// <remarks>A <see cref="BondView"/> is the connection to another member. A <see cref="LogCursor"/> is an entry's term and index.</remarks>
internal interface ICatchUpHost : ISyncHost
{
    /// <summary>The batch size limit for requests to Rust peers. It is kept across catch-ups.</summary>
    RustBatchLimit RustBatchLimit { get; }

    RandomSource Random { get; }

    /// <inheritdoc cref="RaftLog.NeedsSnapshot"/>
    bool NeedsSnapshot { get; }

    /// <inheritdoc cref="RaftLog.RepairSource"/>
    PeerId? RepairSource { get; }

    /// <summary>
    /// Discards the state machine's data if the heap cannot hold both that data and an incoming snapshot (docs/protocol/groups.md#memory).
    /// </summary>
    /// <param name="snapshotIndex">The last entry of the snapshot, which is committed.</param>
    /// <param name="bytes">The memory that the snapshot occupies so far.</param>
    void FreeMemoryForSnapshot(LogIndex snapshotIndex, long bytes);

    /// <summary>Whether entries are valid in this group's safety mode.</summary>
    bool IsWellFormed(EntryBlock entries);

    /// <summary>
    /// Truncates the log, and rebuilds the state machine if committed entries were removed. Returns false if the group cannot continue.
    /// </summary>
    bool TryTruncate(LogIndex from, PeerId leader);

    /// <summary>Appends an entry from the leader's log. Returns false if the entry is invalid at that position.</summary>
    bool TryAppend(LogEntry entry);

    /// <summary>
    /// Records that the local log has the leader's lineage, the id of the bootstrap that started a log. Every bootstrap starts at term 1, so
    /// terms alone cannot tell such logs apart.
    /// </summary>
    void AdoptLineage(BondView leader, UniqueId? lineage);

    /// <summary>
    /// Resets the log to start after a snapshot that the state machine has loaded, and reports a rollback if committed entries are lost. In
    /// a group that requires a quorum, later entries are kept if the log contains the snapshot's last entry.
    /// </summary>
    /// <remarks>
    /// <paramref name="lastCommonEntry"/> is an upper bound for the last entry that the local log and the leader's log have in common. It is null if
    /// the leader has reported no divergence.
    /// </remarks>
    void InstallSnapshot(
        BondView leader, LogCursor snapshotCursor, UniqueId? lineage, (LogIndex Index, ConfigEntry Entry)? voters,
        LogCursor? lastCommonEntry = null);

    /// <summary>
    /// Ends the catch-up at a verified index and appends the buffered entries. If the leader has committed more, this node stays offline
    /// and starts another catch-up. Returns false if a buffered entry is invalid.
    /// </summary>
    bool TryComplete(BondView leader, LogIndex verifiedIndex, IEnumerable<AppendEntries> bufferedMessages, LogIndex leaderCommit);
}
