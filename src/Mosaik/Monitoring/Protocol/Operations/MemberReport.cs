using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>A running node's report on its copy of a quorum-based group (docs/protocol/cluster.md#reports).</summary>
internal sealed record MemberReport(PeerId Node, GroupId Group, MemberReportFlags Flags)
{
    /// <summary>The name of the group; empty if it is unknown or secret.</summary>
    public string Name { get; init; } = "";

    /// <summary>The hashed name of a collection or work queue, from which its key is derived; zero for other groups.</summary>
    public StoreId Store { get; init; }

    /// <summary>A fingerprint by which a client selects the group key, or null if the key is not secret.</summary>
    public UniqueId? KeyCheck { get; init; }

    public GroupHistory? History { get; init; }

    /// <summary>The id of a conflicting history, or null.</summary>
    public UniqueId? Rival { get; init; }

    public Incarnation Incarnation { get; init; }

    public LogCursor Log { get; init; }

    public LogIndex Committed { get; init; }

    /// <summary>How many more voters this member would have to reach for a quorum.</summary>
    public int Shortfall { get; init; }

    /// <summary>The voters whose nodes this member has no bond with.</summary>
    public IReadOnlyList<GroupMember> Unreached { get; init; } = [];

    public UniqueId HistoryId => History?.Id ?? GroupHistory.Unnamed;

    public string Title => Name.Length > 0 ? Name : $"{Group:S}";

    public static UniqueId CheckOf(GroupKey key) => key.Secret.Hashed().Derive("cluster");

    /// <summary>The members that have data, without those whose history another member has replaced. The most complete log is first.</summary>
    public static List<MemberReport> WithData(IReadOnlyList<MemberReport> members) =>
    [
        .. members.Where(member => member.Has(MemberReportFlags.HasData) && !members.Any(other => other.Replaces(member) && !member.Replaces(other)))
            .OrderByDescending(static member => member.Log)
            .ThenByDescending(static member => member.Has(MemberReportFlags.IsStored))
            .ThenBy(static member => member.Node),
    ];

    public bool Has(MemberReportFlags flag) => (Flags & flag) != MemberReportFlags.None;

    public bool Supersedes(UniqueId history) => History?.Supersedes(history) == true;

    private bool Replaces(MemberReport other) => Supersedes(other.HistoryId);
}

[Flags]
internal enum MemberReportFlags
{
    None = 0,

    /// <summary>The member has a committed voter set, so its log belongs to a history.</summary>
    HasData = 1,
    HasLeader = 2,

    /// <summary>The member is a voter or a standby voter, and not a learner.</summary>
    CanVote = 4,
    IsStored = 8,
    IsFenced = 16,

    /// <summary>The member takes no part in the group, for example because it is fenced or its disk is full.</summary>
    IsSuspended = 32,
    NeedsTicket = 64,
}
