using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Readiness;

/// <summary>The inputs of the <see cref="ReadinessRule"/> for one group.</summary>
/// <param name="Core">The status that the group has published last.</param>
/// <param name="Age">How long the group has been open on this node.</param>
internal sealed record GroupFacts(RaftStatus Core, TimeSpan Age)
{
    /// <summary>Whether the group needs a quorum, as opposed to <see cref="Safety.Available"/>.</summary>
    public bool RequiresQuorum { get; init; }

    /// <summary>Whether no known member has entries of the group, and the settings allow this node to bootstrap it.</summary>
    public bool IsNew { get; init; }

    public bool HasSettled { get; init; }

    /// <summary>Why the group has terminated; null if it has not, or if it was closed.</summary>
    public Exception? Failure { get; init; }

    /// <summary>Which voters are missing, as a clause; null if enough are present.</summary>
    public string? MissingVoters { get; init; }

    /// <summary>Whether the catalog has a peer that lists the group and has no bond with this node.</summary>
    public bool HasUnreachedMembers { get; init; }

    /// <summary>Whether the absent voters are known, and the catalog has all of them.</summary>
    public bool AbsentVotersAreRunning { get; init; }

    /// <summary>Whether a peer has the group's data on its disk and does not have the group open.</summary>
    public bool IsClosedOnPeer { get; init; }

    /// <summary>Whether the group has been ready on this node.</summary>
    public bool WasReady { get; init; }

    /// <summary>The last verdict, or null before the first.</summary>
    public ComponentReadiness? Previous { get; init; }

    /// <summary>For how long the verdict has been <see cref="ComponentState.Bootstrapping"/>.</summary>
    public TimeSpan BootstrappingFor { get; init; }

    /// <summary>For how long enough voters have been present without electing a leader; zero otherwise.</summary>
    public TimeSpan LeaderlessFor { get; init; }
}
