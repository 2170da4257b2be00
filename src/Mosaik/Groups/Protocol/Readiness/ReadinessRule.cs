using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Readiness;

/// <summary>Decides how a group affects its node's readiness check (docs/operations/health-checks.md).</summary>
/// <remarks>
/// <para>A rolling update replaces the next replica as soon as this replica is ready. The node therefore normally stays unready until it
/// has <i>settled</i>: it has caught up and, if it must replace a missing voter, has become a voter.</para>
/// <para>That rule can deadlock. Suppose that release 2 adds a group that needs two of three replicas. The first updated replica is the only
/// one that opens the group, so it never settles, and the second replica is never updated. A rollback has the same problem if the old release
/// uses a group that the current release does not open. That group is <i>closed</i> on the other voters.</para>
/// <para>Such a group reports AwaitingReplicas, and then Bootstrapping during its election. Both states count as ready. An isolated node
/// also sees too few voters, but must not count as ready. These states therefore need evidence that the node is not isolated, such as another
/// of its groups having a quorum of several voters (HasMultiVoterQuorum).</para>
/// </remarks>
internal static class ReadinessRule
{
    private const string AwaitingReplicasImpactText = "Calls to it fail until enough replicas run a release that opens it";

    /// <summary>How long running members need to connect and to elect a leader.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(5);

    /// <summary>The time after which a member that has not connected, or an election that has not finished, counts as failed.</summary>
    private static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(30);

    private static readonly ComponentReadiness ClosedOnOtherVoters =
        new(ComponentState.AwaitingReplicas, $"is closed on its other voters. {AwaitingReplicasImpactText}");
    private static readonly ComponentReadiness Reopening = new(ComponentState.Bootstrapping, "is electing a leader");
    private static readonly ComponentReadiness Bootstrapping = new(ComponentState.Bootstrapping, "is electing its first leader");

    public static ComponentReadiness Evaluate(GroupReadinessInputs group, ReadinessContext node)
    {
        var result = EvaluateStatus(group, node);
        var hasOtherCause = group.Status.Suspension is { } suspension && suspension != GroupSuspension.Unloaded;
        return result.State > ComponentState.AwaitingReplicas && !hasOtherCause && group.LoadProgress is { } progress
            ? result with { Reason = $"is loading its data: {progress}" }
            : result;
    }

    private static ComponentReadiness EvaluateStatus(GroupReadinessInputs group, ReadinessContext node)
    {
        var status = group.Status;
        if (status.State == RaftState.Terminated)
            return EvaluateTerminated(group.Failure);
        if (status.State == RaftState.Diverged)
            return new(ComponentState.NeedsRestart, "has diverged in a network partition, and its state machine cannot be rebuilt without a restart");
        if (status.Suspension is { } suspension)
            return ComponentReadiness.NotReady($"is suspended on this node: {suspension.Reason}");
        if (!status.IsAuthorized)
            return ComponentReadiness.NotReady("does not admit this node, because the node has no valid ticket");
        if (status is { AwaitsBackup: true, Leader: null }) // the group may not start until the backup has been checked or restored
            return ComponentReadiness.NotReady($"has no data: {status.BootstrapBlocker}");
        if (status is { IsOnline: false, CutLink: var (leader, witness) })
            return ComponentReadiness.NotReady($"is led by {leader:N}, but the link between this node and that leader is cut: {witness:N} reaches both");
        if (!status.IsOnline)
        {
            var offlineResult = group.MissingVotersDescription is { } description
                ? ComponentReadiness.WaitingForPeers($"has no leader: {description}")
                : ComponentReadiness.NotReady(status.Leader is null ? "has no leader" : "is catching up");
            return EvaluateRollingUpdate(group, node) ?? offlineResult with { AffectsAllReplicas = IsLeaderlessEverywhere(group) };
        }

        if (!group.HasSettled && status.IsTakingOver)
            return ComponentReadiness.NotReady("is waiting for its other members to confirm the log of its new leader");
        if (!group.HasSettled)
            return ComponentReadiness.NotReady(
                $"has not yet made this node a voter in place of one that is gone{VoterRecord.DescribeMissing(status.VoterRecords)}");
        if (group.IsDiskFullAlone)
            return ComponentReadiness.NotReady("has no room on this node's disk, unlike on the other voters. Enlarge the volume and any Mosaik:DiskQuota");
        if (group.Lag is { } lag && !IsOverloadGeneral(group))
            return ComponentReadiness.NotReady(FormattableString.Invariant($"is at least {lag.TotalSeconds:0.#} s behind its leader, so current reads fail"));

        // A group that needs no quorum is online even on a lone node, so at startup the node must also have found its peers.
        return group.RequiresQuorum || group.WasReady ? ComponentReadiness.Ready : node.EvaluateJoining(group.Age, group.HasUnreachedMembers);
    }

    /// <summary>
    /// Whether most replicas lag, so that taking them out of service would only overload the rest. Under general overload, each group may leave
    /// another replica behind, so lag in any group counts. No write waits for a learner, so overload can leave all learners behind. A learner
    /// is therefore unready only if other learners exist and all of them keep up.
    /// </summary>
    private static bool IsOverloadGeneral(GroupReadinessInputs group)
    {
        var (count, laggingCount) = group.OtherReplicas;
        var isLearner = group.RequiresQuorum && !group.Status.CanVote;
        return isLearner ? count == 0 || laggingCount > 0 : laggingCount > 0 && 2 * (laggingCount + 1) > count + 1;
    }

    /// <summary>
    /// Whether the other members have no leader either, so that taking this replica out of service would not help.
    /// </summary>
    private static bool IsLeaderlessEverywhere(GroupReadinessInputs group)
    {
        if (group is not { RequiresQuorum: true, HasSettled: true, Status.Leader: null })
            return false;

        // Without a quorum, each voter must be accounted for: connected, or known to have shut down. An unresponsive voter may be part of a
        // working quorum on the other side of a partition. With a quorum, a short time without a leader is an ordinary election.
        return group.Status.QuorumStatus.LacksQuorum ? group.AreAllVotersAccountedFor : group.TimeWithoutLeader < GracePeriod;
    }

    /// <summary>
    /// Returns the readiness of a group that is offline because a rolling update is incomplete, or null if it may be offline for another
    /// reason.
    /// </summary>
    private static ComponentReadiness? EvaluateRollingUpdate(GroupReadinessInputs group, ReadinessContext node)
    {
        var quorum = group.Status.QuorumStatus;

        // The deadlock cannot affect a member that has already settled, or a group that needs no quorum. A member that was only briefly online
        // can still be affected: it may have followed a leader whose other voters had already closed the group.
        if (group.HasSettled || quorum.QuorumSize == 0)
            return null;

        var wasAwaitingGroupStart = group.PreviousResult?.State is ComponentState.AwaitingReplicas or ComponentState.Bootstrapping;
        var wasClosed = group.PreviousResult == ClosedOnOtherVoters || group.PreviousResult == Reopening;
        var lacksVoters = group.Status.Leader is null && quorum.LacksQuorum;
        var hasWaitedForMembers = wasAwaitingGroupStart || HasWaitedForMembers(group, node);

        // Case 1: the other voters have closed the group. Either a peer reports that, or the voters run without having joined the group.
        // The result is kept while voters are missing, because the rollout restarts them.
        var areVotersRunningWithoutGroup = group.AbsentVotersAreRunning && node.HasMultiVoterQuorum;
        var isStillClosed = wasClosed && lacksVoters;
        var isClosed = group.IsClosedOnPeer || areVotersRunningWithoutGroup || isStillClosed;

        // An election can fail even with enough voters present, because the voter set on this node's disk may be outdated.
        if (isClosed && hasWaitedForMembers && (lacksVoters || group.TimeWithoutLeader >= GracePeriod))
            return ClosedOnOtherVoters;

        // Case 2: enough voters have arrived. Replicas that were ready while waiting for the group stay ready during its election.
        // Otherwise all replicas would become unready together.
        if (!lacksVoters)
        {
            if (!wasAwaitingGroupStart || group.BootstrapDuration >= StallTimeout)
                return null;
            return wasClosed ? Reopening : Bootstrapping;
        }

        // Case 3: the group is new, and too few replicas have opened it so far.
        return group.IsNew && hasWaitedForMembers && (wasAwaitingGroupStart || node.HasFoundAllReplicas(group.Age))
            ? new(
                ComponentState.AwaitingReplicas,
                $"has not been bootstrapped: {quorum.PresentCount} of the {quorum.QuorumSize} replicas that it needs have opened it. {AwaitingReplicasImpactText}")
            : null;
    }

    // A member that was discovered but not reached may have been killed, and then stays listed for minutes. This node stops waiting for
    // such a member only if another group's quorum (HasMultiVoterQuorum) proves that this node is not isolated.
    private static bool HasWaitedForMembers(GroupReadinessInputs group, ReadinessContext node)
    {
        var joinDuration = node.GetTimeSpentJoining(group.Age);
        return group.HasUnreachedMembers ? node.HasMultiVoterQuorum && joinDuration >= StallTimeout : joinDuration >= GracePeriod;
    }

    /// <summary>
    /// Returns the readiness of a stopped group. For application exceptions, only the type is reported, because the message may contain
    /// user data.
    /// </summary>
    private static ComponentReadiness EvaluateTerminated(Exception? failure) => failure switch
    {
        null => ComponentReadiness.NotReady("is closed, because the node is stopping"),
        { InnerException: UnknownDataException unknownData } => Stopped(unknownData.Message),
        StorageException { Problem: StorageProblem.Full } => StoppedUntilRestart("its disk is full"),
        StorageException { Problem: StorageProblem.Failed } => StoppedUntilRestart("its disk has failed"),
        StorageException { Problem: StorageProblem.Damaged } => Stopped("its directory is corrupted. Restore a backup"),
        StorageException { Problem: StorageProblem.OldCopy } => Stopped("its directory is a stale copy. Delete that directory and restart"),
        StorageException => Stopped("a newer version of Mosaik has written its directory. Run that version"),
        IRestoreFailure restore => Stopped($"it cannot be restored, because {restore.Message}"),
        GroupDivergedException => StoppedUntilRestart("its history was replaced, and its state machine cannot be reset without a restart"),
        SessionFailedException => StoppedUntilRestart("its client session has failed. See log event 4003"),
        OutOfMemoryException => StoppedUntilRestart("the process ran out of memory"),
        MosaikDecodeException => Stopped("it cannot decode its data, probably because a type has changed. See log event 4003"),
        _ => Stopped($"it failed with {failure.GetType().Name}. See log event 4003"),
    };

    private static ComponentReadiness Stopped(string cause) => new(ComponentState.NotReady, $"has stopped on this node: {cause}");

    private static ComponentReadiness StoppedUntilRestart(string cause) => new(ComponentState.NeedsRestart, $"has stopped on this node: {cause}");
}
