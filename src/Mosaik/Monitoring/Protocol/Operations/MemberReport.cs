using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>
/// A running node's report on its copy of a quorum-based Raft group (docs/protocol/cluster.md#reports).
/// </summary>
/// <remarks>
/// Each bootstrap of the group starts a new <i>history</i>: a log with its own id. So does a recovery after a lost quorum. The recovered
/// history <i>supersedes</i> the old one, whose members must discard their logs. Histories that started independently conflict.
/// </remarks>
internal sealed record MemberReport(PeerId Node, GroupId Group, MemberReportFlags Flags)
{
    /// <summary>The name of the group; empty if it is unknown or secret.</summary>
    public string Name { get; init; } = "";

    /// <summary>
    /// The hashed name of a collection or work queue; zero for other groups. The group key is derived from it.
    /// </summary>
    public StoreId Store { get; init; }

    /// <summary>A fingerprint of the group key, which lets a client select the matching key. Null if the group key is not secret.</summary>
    public UniqueId? KeyFingerprint { get; init; }

    /// <summary>The history to which the member's log belongs, or null if that history has no id yet.</summary>
    public GroupHistory? History { get; init; }

    /// <summary>The id of another history that conflicts with this member's history, or null if there is no conflict.</summary>
    public UniqueId? ConflictingHistoryId { get; init; }

    /// <summary>Identifies the member's state. It changes when the node restarts without that state.</summary>
    public Incarnation Incarnation { get; init; }

    /// <summary>The term and index of the last log entry.</summary>
    public LogCursor LastLogPosition { get; init; }

    public LogIndex CommitIndex { get; init; }

    /// <summary>The number of additional voters that this member must reach to have a quorum.</summary>
    public int QuorumShortfall { get; init; }

    public IReadOnlyList<GroupMember> DisconnectedVoters { get; init; } = [];

    public UniqueId HistoryId => History?.Id ?? GroupHistory.NoId;

    public string DisplayName => Name.Length > 0 ? Name : $"{Group:S}";

    public static UniqueId ComputeFingerprint(GroupKey key) => key.Secret.Hashed().Derive("cluster");

    /// <summary>
    /// Returns the members that have data, with the most up-to-date log first. A member is excluded if its history has been superseded by
    /// another member's history, unless each of the two supersedes the other.
    /// </summary>
    public static List<MemberReport> GetMembersWithData(IReadOnlyList<MemberReport> members) =>
    [
        .. members.Where(static member => member.HasFlag(MemberReportFlags.HasData))
            .Where(member => !members.Any(other => other.Supersedes(member.HistoryId) && !member.Supersedes(other.HistoryId)))
            .OrderByDescending(static member => member.LastLogPosition)
            .ThenByDescending(static member => member.HasFlag(MemberReportFlags.IsStored))
            .ThenBy(static member => member.Node),
    ];

    public bool HasFlag(MemberReportFlags flag) => (Flags & flag) != MemberReportFlags.None;

    public bool Supersedes(UniqueId history) => History is { } ownHistory && ownHistory.Supersedes(history);
}

[Flags]
internal enum MemberReportFlags
{
    None = 0,

    /// <summary>The member holds data for the group: its log contains a committed voter set.</summary>
    HasData = 1,
    HasLeader = 2,

    /// <summary>The member is a voter or is eligible to become a voter. Not set for learners.</summary>
    CanVote = 4,
    IsStored = 8, // the member stores the group on disk

    /// <summary>The member has stopped serving requests, because its history conflicts with an older history.</summary>
    IsFenced = 16,

    /// <summary>The member does not participate in the group, for example because it is fenced or its disk is full.</summary>
    IsSuspended = 32,

    /// <summary>The group admits only nodes that present a ticket (a credential such as a JWT).</summary>
    NeedsTicket = 64,

    /// <summary>The member leads the group.</summary>
    IsLeader = 128,

    /// <summary>Always set, because the CLI of 0.3 restores without the barrier otherwise.</summary>
    SupportsHolds = 256,

    /// <summary>The member is loading a restore point, with which it may still replace the group's history.</summary>
    IsRestoring = 512,

    /// <summary>The voter set has its target size, and all voters are present.</summary>
    HasAllVoters = 1024,

    /// <summary>The group is a table that has committed jobs, or a work queue that has received jobs from an outbox.</summary>
    UsesOutbox = 2048,

    IsQueue = 4096,
    IsDatabase = 8192,
}
