using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Rust;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>The operations with which a <see cref="CatchUp"/> repairs the local log.</summary>
internal interface ICatchUpHost : ISyncHost
{
    /// <summary>The batch size for requests to legacy peers, which outlives a catch-up.</summary>
    LegacyBatchLimit LegacyBatchLimit { get; }

    RandomSource Random { get; }

    /// <inheritdoc cref="RaftLog.IsUnloaded"/>
    bool IsUnloaded { get; }

    /// <summary>Unloads the state if the heap cannot hold it beside an incoming snapshot (docs/protocol/groups.md#memory).</summary>
    /// <param name="snapshot">The last entry of the snapshot, which is committed.</param>
    /// <param name="bytes">The memory that the snapshot occupies so far.</param>
    void MakeRoomFor(LogIndex snapshot, long bytes);

    /// <summary>Whether entries are valid in this group's safety mode.</summary>
    bool IsWellFormed(EntryBlock entries);

    /// <summary>
    /// Truncates the log, and rebuilds the state machine if entries were committed. Returns false if the group cannot continue.
    /// </summary>
    bool TryTruncate(LogIndex from, PeerId leader);

    /// <summary>Appends an entry of the leader. Returns false if the entry is invalid at that position.</summary>
    bool TryAppend(LogEntry entry);

    /// <summary>Records that the local entries of term 1 belong to the leader's bootstrap.</summary>
    void AdoptBootstrap(BondView leader, UniqueId? lineage);

    /// <summary>
    /// Restarts the log after a snapshot that the state machine has loaded, and reports a divergence if committed entries are lost. With
    /// Safety.Majority, entries after the snapshot are kept if the log has the snapshot's last entry.
    /// </summary>
    /// <remarks>
    /// <paramref name="shared"/> is the last entry that both histories can have, or null if the leader has reported no divergence.
    /// </remarks>
    void Install(
        BondView leader, LogCursor snapshotCursor, UniqueId? lineage, (LogIndex Index, ConfigEntry Entry)? voters,
        LogCursor? shared = null);

    /// <summary>
    /// Ends the catch-up at a verified index and appends the buffered entries. If the leader has committed more, this node stays offline
    /// and starts another catch-up. Returns false if a buffered entry is invalid.
    /// </summary>
    bool TryComplete(BondView leader, LogIndex verified, IEnumerable<AppendEntries> buffered, LogIndex leaderCommit);
}
