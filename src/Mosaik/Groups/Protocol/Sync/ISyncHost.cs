using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// The view of the Raft core that is used to bring lagging members up to date, and to merge writes after a partition. It can send messages
/// and propose commands, but cannot modify the log. A bond is the connection to another member, and a cursor is an entry's term and index.
/// </summary>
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
    /// Whether the group has ever had a member without the .NET extensions, such as a Rust node. Two entries with the same index and term
    /// may then differ.
    /// </summary>
    bool HasHadLegacyPeer { get; }

    bool IsLeader { get; }

    /// <summary>Whether this node is the leader, or has verified that its log matches the leader's log.</summary>
    bool IsOnline { get; }

    /// <summary>The time of the input that the core is currently processing.</summary>
    TimeSpan Now { get; }

    /// <summary>The lineage (id of the bootstrap that started this log) to send with entries, or null if none is needed.</summary>
    UniqueId? LineageToSend { get; }

    /// <summary>Sends a frame, and takes over the caller's reference to it.</summary>
    void Send(PeerId to, SharedFrame frame);

    /// <summary>Sends a frame to all members, and takes over the caller's reference to it.</summary>
    void Broadcast(SharedFrame frame);

    /// <summary>Whether the local log has the same entry as the sender's log at a cursor.</summary>
    bool IsSameEntry(LogCursor cursor, BondView sender, UniqueId? lineage);

    /// <summary>Whether the local entries of term 1 are known to come from the same bootstrap as the sender's entries.</summary>
    bool AgreesOnBootstrap(BondView sender, UniqueId? lineage);

    /// <summary>The match index of a member, or zero if this node is not the leader.</summary>
    LogIndex GetMatchIndex(BondView bond);

    /// <summary>Proposes an internal command without waiting for it. Returns false if this node is not the leader.</summary>
    bool TryPropose(ReadOnlyMemory<byte> command);

    /// <summary>
    /// Proposes commands to be appended just before the call that is currently being submitted. They are dropped if that call is lost, or
    /// if they are too large to forward.
    /// </summary>
    void ProposeBeforeCurrentCall(ReadOnlySpan<ReadOnlyMemory<byte>> commands);

    /// <summary>
    /// On a new leader in Majority mode, commits an entry from an earlier term that a member reports as committed. This avoids a deadlock:
    /// a member that has unloaded its state to free memory acknowledges nothing until it receives a snapshot that includes the entry, and
    /// the leader may need that member for a quorum.
    /// </summary>
    void AdoptCommit(LogCursor committed);

    /// <summary>On the leader, resends the entries after a cursor to one member. A long suffix is sent one page per request.</summary>
    void Resend(BondView to, LogCursor cursor);

    /// <summary>The last committed entry that installing a snapshot would keep, or null if no entry is known to be rolled back.</summary>
    LogCursor? FindLastSurvivingEntry(LogCursor snapshotCursor, UniqueId? lineage, LogCursor? lastCommonEntry);
}
