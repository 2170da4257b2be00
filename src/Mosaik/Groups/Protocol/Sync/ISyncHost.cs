using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// The view of the Raft core that is used to bring lagging members up to date, and to merge writes after a partition. It can send messages
/// and propose commands, but cannot modify the log. A bond is the connection to another member, and a cursor is an entry's term and index.
/// </summary>
/// <remarks>
/// Unlike in standard Raft, equal cursors do not always mean equal entries. In <c>Safety.Available</c> mode, which needs no fixed quorum, two
/// nodes can bootstrap the same group separately, and both write entries in term 1. Each bootstrap therefore has an id, called its
/// <i>lineage</i>. A <c>lineage</c> parameter is the id that came with the sender's message.
/// </remarks>
internal interface ISyncHost
{
    RaftSettings Settings { get; }

    ILogStore Log { get; }

    LogCursor Committed { get; }

    BondTable Bonds { get; }

    PeerId? Leader { get; }

    Term Term { get; }

    /// <summary>The last committed voter configuration and its index. It is null before the bootstrap, and with Safety.Available.</summary>
    (LogIndex Index, ConfigEntry Entry)? CommittedConfigEntry { get; }

    /// <summary>
    /// Whether the group has ever had a member that speaks only the base protocol of the Rust implementation. Two entries with the same
    /// cursor may then differ.
    /// </summary>
    bool HasHadRustPeer { get; }

    bool IsLeader { get; }

    /// <summary>Whether this node is the leader, or has verified that its log matches the leader's log.</summary>
    bool IsOnline { get; }

    /// <summary>The time of the input that the core is currently processing.</summary>
    TimeSpan Now { get; }

    /// <summary>The lineage of the local log, to send with its entries. It is null while the log is empty, and in Majority mode.</summary>
    UniqueId? LineageToSend { get; }

    /// <summary>Sends a frame, and takes over the caller's reference to it.</summary>
    void Send(PeerId to, SharedFrame frame);

    /// <summary>Sends a frame to all members, and takes over the caller's reference to it.</summary>
    void Broadcast(SharedFrame frame);

    /// <inheritdoc cref="Raft.Verifying.StateVerifier.TryDeferSnapshot"/>
    bool TryDeferSnapshot(PeerId requester);

    /// <summary>Whether the local log has the same entry as the sender's log at a cursor.</summary>
    bool IsSameEntry(LogCursor cursor, BondView sender, UniqueId? lineage);

    /// <summary>Whether the local entries of term 1 are known to come from the same bootstrap as the sender's entries.</summary>
    bool AgreesOnBootstrap(BondView sender, UniqueId? lineage);

    /// <summary>The match index of a member, or zero if this node is not the leader.</summary>
    LogIndex GetMatchIndex(BondView bond);

    /// <summary>Proposes an internal command without waiting for it. Returns false if this node is not the leader.</summary>
    bool TryPropose(ReadOnlyMemory<byte> command);

    /// <summary>
    /// While an application's write is being submitted, proposes commands that must precede it in the log. They are dropped if that write
    /// is lost, or if they are too large to forward to the leader.
    /// </summary>
    void ProposeBeforeCurrentWrite(ReadOnlySpan<ReadOnlyMemory<byte>> commands);

    /// <summary>
    /// On a new leader of a quorum-based group, commits an entry from an earlier term that a follower reports as committed.
    /// </summary>
    /// <remarks>
    /// This breaks a deadlock. A follower that has freed its state to receive a snapshot acknowledges nothing until the snapshot arrives.
    /// The snapshot must include the entry, but the leader may need that follower's acknowledgement to commit the entry.
    /// </remarks>
    void AdoptCommit(LogCursor committed);

    /// <summary>On the leader, resends the entries after a cursor to one member. If there are many, each call sends one page.</summary>
    void Resend(BondView to, LogCursor cursor);

    /// <summary>Checks whether installing a snapshot would roll back entries that this node has committed, as after a partition.</summary>
    /// <returns>The last entry before the rollback, or null if no rollback is detected.</returns>
    LogCursor? FindLastSurvivingEntry(LogCursor snapshotCursor, UniqueId? lineage, LogCursor? lastCommonEntry);
}
