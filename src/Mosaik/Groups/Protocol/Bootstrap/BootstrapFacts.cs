using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Groups.Protocol.Bootstrap;

/// <summary>
/// The input of <see cref="BootstrapCore.Decide"/>. The facts about the member itself are cheap, because every step of a group records them.
/// </summary>
internal readonly record struct BootstrapFacts
{
    public required bool RequiresQuorum { get; init; }

    /// <summary>Whether the member can vote, but its log has no voter set.</summary>
    public required bool IsVoterOfNewGroup { get; init; }

    public required LocalProgress Progress { get; init; }

    public required MemberOrigin Origin { get; init; }

    public bool HasLeader { get; init; }

    public bool IsSuspended { get; init; }

    /// <summary>Whether the member holds the group's lock in the machine directory.</summary>
    public bool HoldsDirectory { get; init; }

    /// <summary>
    /// Where the node's cluster id comes from, in words for operators, if the node has not found that cluster or, for a group with a quorum,
    /// has none of its data. Otherwise null.
    /// </summary>
    public string? ClusterIdSource { get; init; }

    /// <summary>Whether the group can merge conversion sources that differ, as a collection can.</summary>
    public bool CanMerge { get; init; }

    /// <summary>Whether the member runs its conversion source for such a merge.</summary>
    public bool IsRunningSource { get; init; }

    /// <summary>Whether the node is creating many groups, and other groups campaign first.</summary>
    public bool IsAwaitingTurn { get; init; }

    /// <summary>What the node knows about other nodes. It is required if <see cref="NeedsClusterView"/> is true.</summary>
    public ClusterView? Cluster { get; init; }

    /// <summary>The progress of discovery, for a member that <see cref="IsNewWithoutQuorum"/>. Null means that nothing is pending.</summary>
    public DiscoveryProgress? Discovery { get; init; }

    public bool IsNewWithoutQuorum => !RequiresQuorum && Progress == LocalProgress.None;

    public bool NeedsClusterView => RequiresQuorum && IsVoterOfNewGroup && !IsSuspended;
}

/// <summary>The facts that are fixed when a member starts.</summary>
/// <param name="AllowsBootstrap">The option <c>AllowBootstrap</c>.</param>
/// <param name="ReplacesJournal">Whether the member's journal replaces a corrupted or discarded one.</param>
/// <param name="AwaitsOtherHistory">Whether the member has discarded its history for another one that has data.</param>
internal readonly record struct MemberOrigin(bool AllowsBootstrap, bool ReplacesJournal = false, bool AwaitsOtherHistory = false);
