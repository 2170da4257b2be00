using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Readiness;

/// <summary>The inputs of the <see cref="ReadinessRule"/> for one group.</summary>
/// <param name="Status">The Raft status that the group has published last.</param>
/// <param name="Age">How long the group has been open on this node.</param>
internal sealed record GroupReadinessInputs(RaftStatus Status, TimeSpan Age)
{
    /// <summary>Whether the group needs a quorum, as opposed to <see cref="Safety.Available"/>.</summary>
    public bool RequiresQuorum { get; init; }

    /// <summary>Whether the group is new: no known member has log entries, and this node is allowed to bootstrap it.</summary>
    public bool IsNew { get; init; }

    /// <summary>Whether this node has been online with a stable membership (<see cref="RaftStatus.IsSettled"/>).</summary>
    public bool HasSettled { get; init; }

    /// <summary>The error that terminated the group. Null if the group is running or was closed normally.</summary>
    public Exception? Failure { get; init; }

    /// <summary>A sentence fragment that describes the missing voters, or null if enough voters are present.</summary>
    public string? MissingVotersDescription { get; init; }

    /// <summary>Whether a discovered peer announces membership in the group but is not connected to this member.</summary>
    public bool HasUnreachedMembers { get; init; }

    /// <summary>Whether the nodes of all absent voters appear to be running, because they are in the discovery catalog.</summary>
    public bool AbsentVotersAreRunning { get; init; }

    /// <summary>Whether every voter is either connected to this member or has announced its shutdown.</summary>
    public bool AreAllVotersAccountedFor { get; init; }

    /// <summary>Whether a peer has the group's data on its disk and does not have the group open.</summary>
    public bool IsClosedOnPeer { get; init; }

    /// <summary>The progress of a large or slow load of this member's data, as a clause; otherwise null.</summary>
    public string? LoadProgress { get; init; }

    /// <summary>The replication lag, if it endangers this member's current reads; otherwise null.</summary>
    public TimeSpan? Lag { get; init; }

    /// <summary>The number of connected members with this member's role, and how many of them lag in any group. Set only with <see cref="Lag"/>.</summary>
    public (int Count, int LaggingCount) OtherReplicas { get; init; }

    /// <summary>Whether this node's disk has no room for writes, while a quorum of other voters has.</summary>
    public bool IsDiskFullAlone { get; init; }

    /// <summary>Whether the group has ever been ready on this node.</summary>
    public bool WasReady { get; init; }

    /// <summary>The result of the previous readiness check, or null for the first check.</summary>
    public ComponentReadiness? PreviousResult { get; init; }

    /// <summary>How long the readiness state has been <see cref="ComponentState.Bootstrapping"/>.</summary>
    public TimeSpan BootstrapDuration { get; init; }

    /// <summary>How long enough voters have been present without electing a leader. Zero if there is a leader or voters are lacking.</summary>
    public TimeSpan TimeWithoutLeader { get; init; }
}
