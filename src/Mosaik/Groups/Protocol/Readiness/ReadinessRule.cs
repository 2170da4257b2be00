using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Readiness;

/// <summary>Decides what a group contributes to the readiness of its node (docs/hosting.md#health).</summary>
/// <remarks>
/// A roll-out replaces the next replica when this one is ready. So a group that exists keeps the node unready until the node holds its data
/// and its vote. A group that only the roll-out can bootstrap must not do that. The second case needs evidence, because an isolated node
/// sees just as few voters.
/// </remarks>
internal static class ReadinessRule
{
    /// <summary>The wait of a node that has a quorum in another group. A voter with a log reveals it within an election timeout.</summary>
    public static readonly TimeSpan GraceWithQuorum = TimeSpan.FromSeconds(5);

    /// <summary>The wait of a node without one: replicas that start together have this long to open their ports.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromSeconds(10);

    /// <summary>The wait of a node whose search by mDNS or in the DHT finds no peer.</summary>
    public static readonly TimeSpan GraceWhileSearching = TimeSpan.FromSeconds(60);

    /// <summary>How long replicas that were ready without a group stay ready while they bootstrap it. Otherwise all would be unready at once.</summary>
    public static readonly TimeSpan BootstrapPatience = TimeSpan.FromSeconds(15);

    /// <summary>How long a node with a quorum in another group waits for a member that it cannot reach. A killed peer stays in the catalog for minutes.</summary>
    public static readonly TimeSpan UnreachedPatience = TimeSpan.FromSeconds(30);

    public static PartVerdict Judge(GroupFacts group, Surroundings node)
    {
        var core = group.Core;
        if (core.State == RaftState.Terminated)
            return OfTerminated(group.Failure);
        if (core.State == RaftState.Diverged)
            return new(PartState.NeedsRestart, "has diverged in a network partition, and its state machine cannot be rebuilt without a restart");
        if (core.Suspension is { } suspension)
            return PartVerdict.NotReady($"is suspended on this node: {suspension.Reason}");
        if (!core.IsAuthorized)
            return PartVerdict.NotReady("does not admit this node, because the node has no valid ticket");
        if (!core.IsOnline)
        {
            return OfRollOut(group, node) ?? (group.MissingVoters is { } missing
                ? PartVerdict.WithoutPeers($"has no leader: {missing}")
                : PartVerdict.NotReady(core.Leader is null ? "has no leader" : "is catching up"));
        }

        if (!group.HasSettled)
            return PartVerdict.NotReady("has not yet made this node a voter in place of one that is gone");
        return group.CountsVoters || group.WasReady ? PartVerdict.Ready : node.JudgeJoining(group.Age, group.HasUnreachedMembers);
    }

    /// <summary>The verdict for an offline group that waits for a roll-out; null if it may be offline for another reason.</summary>
    private static PartVerdict? OfRollOut(GroupFacts group, Surroundings node)
    {
        var (core, voters) = (group.Core, group.Core.QuorumStatus);

        // Having been online proves less: a node may follow a leader for a moment after the leader's quorum has closed the group.
        if (group.HasSettled || voters.Needed == 0)
            return null;

        var hasReachedAll = !group.HasUnreachedMembers || (node.HasQuorum && node.TimeToJoin(group.Age) >= UnreachedPatience);

        // Voters that have only just met again, as after a partition, are about to elect a leader.
        var cannotElect = voters.Present < voters.Needed || group.LeaderlessFor >= GraceWithQuorum;

        // A release that opens the group again is being rolled out. Only that roll-out can bring back the replicas that have the data.
        if (core.Leader is null && group.IsClosedOnPeer && hasReachedAll
            && (group.WasAwaitingReplicas || (cannotElect && node.TimeToJoin(group.Age) >= GraceWithQuorum)))
            return new(PartState.AwaitingReplicas, "is closed on its other voters, which have its data. Calls to it fail until enough replicas run a release that opens it");

        // The voter set on this node's disk may be outdated. Its quorum then elects nobody, and the current voters have yet to open the group.
        if (core.Leader is null && !core.Log.Index.IsZero && voters.Present >= voters.Needed && cannotElect && node.HasQuorum
            && group.AbsentVotersAreRunning && hasReachedAll && node.TimeToJoin(group.Age) >= Grace)
            return new(PartState.AwaitingReplicas, "is closed on its other voters. Calls to it fail until enough replicas run a release that opens it");
        if (voters.Present >= voters.Needed || core.Leader is not null)
        {
            return group.WasAwaitingReplicas && group.BootstrappingFor < BootstrapPatience
                ? new(PartState.Bootstrapping, "is electing its first leader")
                : null;
        }

        var count = $"{voters.Present} of the {voters.Needed} replicas that it needs have opened it. Calls to it fail until enough replicas run a release that opens it";
        var isEvident = hasReachedAll && node.TimeToJoin(group.Age) >= GraceOf(node);
        if (core.Log.Index.IsZero && !core.HasPeerWithLog)
            return group.MayFound && (isEvident || group.WasAwaitingReplicas) ? new(PartState.AwaitingReplicas, $"has not been bootstrapped: {count}") : null;

        // A rollback to a release with a group that the current one has dropped: the voters run, and their logs are on their disks.
        // The roll-out restarts them, so they need not be running all the time.
        return group.WasAwaitingVoters || (group.AbsentVotersAreRunning && (group.WasAwaitingReplicas || (isEvident && node.HasQuorum)))
            ? new(PartState.AwaitingReplicas, $"is closed on its other voters: {count}")
            : null;
    }

    private static TimeSpan GraceOf(Surroundings node) => node switch
    {
        { HasQuorum: true } => GraceWithQuorum,
        { Reach: Reach.Complete } => Grace,
        { Reach: Reach.Searching } => GraceWhileSearching,
        _ => TimeSpan.MaxValue,
    };

    /// <summary>The message of an exception of the application may contain its data, so only the type is named.</summary>
    private static PartVerdict OfTerminated(Exception? failure) => failure switch
    {
        null => PartVerdict.NotReady("is closed, because the node is stopping"),
        StorageException { Problem: StorageProblem.Full } => Stopped(PartState.NeedsRestart, "its disk is full"),
        StorageException { Problem: StorageProblem.Failed } => Stopped(PartState.NeedsRestart, "its disk has failed"),
        StorageException { Problem: StorageProblem.Damaged } => Stopped(PartState.NotReady, "its directory is corrupted. Restore a backup"),
        StorageException { Problem: StorageProblem.OldCopy } => Stopped(PartState.NotReady, "its directory is a stale copy. Delete that directory and restart"),
        StorageException => Stopped(PartState.NotReady, "a newer version of Mosaik has written its directory. Run that version"),
        GroupDivergedException => Stopped(PartState.NeedsRestart, "its history was replaced, and its state machine cannot be reset without a restart"),
        OutOfMemoryException => Stopped(PartState.NeedsRestart, "the process ran out of memory"),
        MosaikDecodeException => Stopped(PartState.NotReady, "it cannot decode its data, probably because a type has changed. See log event 4003"),
        _ => Stopped(PartState.NotReady, $"it failed with {failure.GetType().Name}. See log event 4003"),
    };

    private static PartVerdict Stopped(PartState state, string cause) => new(state, $"has stopped on this node: {cause}");
}
