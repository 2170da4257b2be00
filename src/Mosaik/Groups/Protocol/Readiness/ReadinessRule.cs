using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Readiness;

/// <summary>Decides what a group contributes to the readiness of its node (docs/hosting.md#health).</summary>
/// <remarks>
/// A rollout replaces the next replica when this one is ready, so an existing group keeps the node unready until the node has its data and
/// its vote. A group that can bootstrap only after the rollout must not block readiness. That case needs evidence, because an isolated node
/// also sees too few voters.
/// </remarks>
internal static class ReadinessRule
{
    private const string Consequence = "Calls to it fail until enough replicas run a release that opens it";

    /// <summary>How long running members need to connect and to elect a leader.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(5);

    /// <summary>How long it takes until a member that does not connect, or an election that does not finish, counts as failed.</summary>
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    private static readonly ComponentReadiness Closed = new(ComponentState.AwaitingReplicas, $"is closed on its other voters. {Consequence}");
    private static readonly ComponentReadiness Reopening = new(ComponentState.Bootstrapping, "is electing a leader");
    private static readonly ComponentReadiness Bootstrapping = new(ComponentState.Bootstrapping, "is electing its first leader");

    public static ComponentReadiness Evaluate(GroupFacts group, ReadinessContext node)
    {
        var core = group.Core;
        if (core.State == RaftState.Terminated)
            return OfTerminated(group.Failure);
        if (core.State == RaftState.Diverged)
            return new(ComponentState.NeedsRestart, "has diverged in a network partition, and its state machine cannot be rebuilt without a restart");
        if (core.Suspension is { } suspension)
            return ComponentReadiness.NotReady($"is suspended on this node: {suspension.Reason}");
        if (!core.IsAuthorized)
            return ComponentReadiness.NotReady("does not admit this node, because the node has no valid ticket");
        if (!core.IsOnline)
        {
            return OfRollOut(group, node) ?? (group.MissingVoters is { } missing
                ? ComponentReadiness.WithoutPeers($"has no leader: {missing}")
                : ComponentReadiness.NotReady(core.Leader is null ? "has no leader" : "is catching up"));
        }

        if (!group.HasSettled)
            return ComponentReadiness.NotReady($"has not yet made this node a voter in place of one that is gone{VoterRecord.DescribeMissing(core.VoterRecords)}");
        return group.RequiresQuorum || group.WasReady ? ComponentReadiness.Ready : node.EvaluateJoining(group.Age, group.HasUnreachedMembers);
    }

    /// <summary>The verdict for an offline group that waits for a roll-out; null if it may be offline for another reason.</summary>
    private static ComponentReadiness? OfRollOut(GroupFacts group, ReadinessContext node)
    {
        var (core, voters) = (group.Core, group.Core.QuorumStatus);

        // This checks HasSettled instead of having been online, because a node may briefly follow a leader whose quorum has already closed
        // the group.
        if (group.HasSettled || voters.Needed == 0)
            return null;

        var wasAwaiting = group.Previous?.State is ComponentState.AwaitingReplicas or ComponentState.Bootstrapping;
        var wasClosed = group.Previous == Closed || group.Previous == Reopening;
        var lacksVoters = core.Leader is null && voters.LacksQuorum;

        // A killed member stays in the catalog for minutes. Only a node that is connected to a quorum stops waiting for it.
        var waited = node.TimeToJoin(group.Age);
        var hasHeardMembers = wasAwaiting || (group.HasUnreachedMembers ? node.HasQuorum && waited >= StallTimeout : waited >= GracePeriod);

        // This handles a downgrade to a release that opens a group which the current release has dropped. The rollout restarts the voters,
        // so they may be absent at times. The voter set on this node's disk may also be outdated, and then cannot elect a leader.
        var isClosed = group.IsClosedOnPeer || (group.AbsentVotersAreRunning && node.HasQuorum) || (wasClosed && lacksVoters);
        if (isClosed && hasHeardMembers && (lacksVoters || group.LeaderlessFor >= GracePeriod))
            return Closed;

        // Replicas that were ready without the group stay ready during the election. Otherwise all would be unready at once.
        if (!lacksVoters)
            return !wasAwaiting || group.BootstrappingFor >= StallTimeout ? null : wasClosed ? Reopening : Bootstrapping;
        return group.IsNew && hasHeardMembers && (wasAwaiting || node.HasFoundAll(group.Age))
            ? new(ComponentState.AwaitingReplicas, $"has not been bootstrapped: {voters.Present} of the {voters.Needed} replicas that it needs have opened it. {Consequence}")
            : null;
    }

    /// <summary>
    /// The result for a stopped group. It names only the type of an application's exception, because the message may contain user data.
    /// </summary>
    private static ComponentReadiness OfTerminated(Exception? failure) => failure switch
    {
        null => ComponentReadiness.NotReady("is closed, because the node is stopping"),
        StorageException { Problem: StorageProblem.Full } => Stopped(ComponentState.NeedsRestart, "its disk is full"),
        StorageException { Problem: StorageProblem.Failed } => Stopped(ComponentState.NeedsRestart, "its disk has failed"),
        StorageException { Problem: StorageProblem.Damaged } => Stopped(ComponentState.NotReady, "its directory is corrupted. Restore a backup"),
        StorageException { Problem: StorageProblem.OldCopy } => Stopped(ComponentState.NotReady, "its directory is a stale copy. Delete that directory and restart"),
        StorageException => Stopped(ComponentState.NotReady, "a newer version of Mosaik has written its directory. Run that version"),
        GroupDivergedException => Stopped(ComponentState.NeedsRestart, "its history was replaced, and its state machine cannot be reset without a restart"),
        OutOfMemoryException => Stopped(ComponentState.NeedsRestart, "the process ran out of memory"),
        MosaikDecodeException => Stopped(ComponentState.NotReady, "it cannot decode its data, probably because a type has changed. See log event 4003"),
        _ => Stopped(ComponentState.NotReady, $"it failed with {failure.GetType().Name}. See log event 4003"),
    };

    private static ComponentReadiness Stopped(ComponentState state, string cause) => new(state, $"has stopped on this node: {cause}");
}
