using Microsoft.Extensions.Logging;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Log messages of Raft groups; event ids 4xxx.</summary>
/// <remarks>The format <c>:N</c> prints an id with its name. A bond is the connection between two members.</remarks>
internal static partial class GroupsLog
{
    [LoggerMessage(4001, LogLevel.Information, "Group {Group:N}: joined. The full group id is {Id}.")]
    public static partial void GroupJoined(ILogger logger, GroupId group, GroupId id);

    [LoggerMessage(4002, LogLevel.Information, "Group {Group:N}: this node left the group.")]
    public static partial void GroupLeft(ILogger logger, GroupId group);

    [LoggerMessage(4003, LogLevel.Error,
        "Group {Group:N} has stopped on this node because of an error. Calls to it fail until the node joins it "
        + "again.")]
    public static partial void GroupFailed(ILogger logger, Exception cause, GroupId group);

    [LoggerMessage(4004, LogLevel.Warning,
        "Group {Group:N}: this node has already joined the group, so these arguments of the second Join call are "
        + "ignored: {Differences}")]
    public static partial void JoinedAgain(ILogger logger, GroupId group, string differences);

    [LoggerMessage(4005, LogLevel.Warning,
        "Group {Group:N}: a callback registered on the leadership token threw an exception.")]
    public static partial void LeadershipCallbackFailed(ILogger logger, Exception cause, GroupId group);

    [LoggerMessage(4011, LogLevel.Information, "Group {Group:N}: connected to member {Peer:N}.")]
    public static partial void BondFormed(ILogger logger, GroupId group, PeerId peer);

    [LoggerMessage(4012, LogLevel.Information, "Group {Group:N}: lost the connection to member {Peer:N}: {Code}.")]
    public static partial void BondLost(ILogger logger, GroupId group, PeerId peer, CloseCode code);

    [LoggerMessage(9479, LogLevel.Debug, "Group {Group:N}: closed the connection to member {Peer:N}, because neither node is a voter.")]
    public static partial void SpareBondClosed(ILogger logger, GroupId group, PeerId peer);

    [LoggerMessage(EventId = 4013, Message = "Group {Group:N}: could not connect to member {Peer:N}: {Problem}")]
    public static partial void DialFailed(ILogger logger, LogLevel level, GroupId group, PeerId peer, string problem);

    [LoggerMessage(4014, LogLevel.Debug, "Group {Group:N}: rejected the handshake of {Peer:N}: {Code}.")]
    public static partial void HandshakeRefused(ILogger logger, GroupId group, PeerId peer, CloseCode code);

    [LoggerMessage(4015, LogLevel.Debug, "An incoming group handshake from {Peer:N} failed: {Problem}")]
    public static partial void HandshakeFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(4016, LogLevel.Warning,
        "Group {Group:N}: the connection to member {Peer:N} is too slow, so log entries were skipped and the "
        + "member must catch up. If this persists, send fewer or smaller commands ({Suppressed} similar messages "
        + "suppressed).")]
    public static partial void SlowBond(ILogger logger, GroupId group, PeerId peer, int suppressed);

    [LoggerMessage(4017, LogLevel.Error,
        "Group {Group:N}: the connection to member {Peer:N} failed with an unexpected error.")]
    public static partial void BondFailed(ILogger logger, Exception error, GroupId group, PeerId peer);

    [LoggerMessage(4018, LogLevel.Warning,
        "Group {Group:N}: member {Peer:N} sent {Count} peer entries that failed verification and were ignored "
        + "({Suppressed} similar messages suppressed).")]
    public static partial void InvalidEntries(ILogger logger, GroupId group, PeerId peer, int count, int suppressed);

    [LoggerMessage(4091, LogLevel.Information, "Group {Group:N}: {Who} failed the ticket check: {Reason}.")]
    public static partial void TicketRefused(ILogger logger, GroupId group, string who, string reason);

    [LoggerMessage(4019, LogLevel.Warning,
        "Group {Group:N}: a ticket validator threw an exception for {Peer:N}, so the peer is rejected.")]
    public static partial void ValidatorFailed(ILogger logger, Exception error, GroupId group, PeerId peer);

    [LoggerMessage(4020, LogLevel.Warning,
        "Group {Group:N}: this node cannot participate, because its tickets are not valid or another process uses "
        + "its identity. Renew the tickets, or give each process its own SecretKey.")]
    public static partial void Unauthorized(ILogger logger, GroupId group);

    [LoggerMessage(4029, LogLevel.Warning,
        "Group {Group:N}: member {Peer:N} has reached its limit of group connections from this node, so this node "
        + "cannot connect to it and will not become leader on its own. This passes by itself if hundreds of groups "
        + "are starting at once, especially on a slow disk. If it lasts, share fewer groups with that member.", EventName = "NoRoom")]
    public static partial void ConnectionLimitReached(ILogger logger, GroupId group, PeerId peer);

    [LoggerMessage(4031, LogLevel.Debug, "Group {Group:N}: started an election in term {Term}.")]
    public static partial void ElectionStarted(ILogger logger, GroupId group, Term term);

    [LoggerMessage(4032, LogLevel.Information, "Group {Group:N}: {Leader:N} is the leader in term {Term}.")]
    public static partial void LeaderElected(ILogger logger, GroupId group, PeerId leader, Term term);

    [LoggerMessage(9401, LogLevel.Warning,
        "Many groups and collections of this node have lost their leaders repeatedly, so their election timeout is 5 seconds longer for the next "
        + "2 minutes. A host or the network is probably overloaded. Add CPU capacity, use fewer collections, or raise ElectionTimeout.")]
    public static partial void ElectionStorm(ILogger logger);

    [LoggerMessage(4033, LogLevel.Information, "Group {Group:N}: {Leader:N} is no longer the leader (term {Term}).")]
    public static partial void LeaderLost(ILogger logger, GroupId group, PeerId leader, Term term);

    [LoggerMessage(4034, LogLevel.Information,
        "Group {Group:N}: {Rival:N} also claims leadership in term {Term}. A new election will resolve the "
        + "conflict.")]
    public static partial void RivalLeader(ILogger logger, GroupId group, PeerId rival, Term term);

    [LoggerMessage(4035, LogLevel.Information,
        "Group {Group:N}: rejected leader {Leader:N} in term {Term}, because its log ends at {End} and this node "
        + "has committed up to {Committed}.")]
    public static partial void RefusedLeader(
        ILogger logger, GroupId group, PeerId leader, Term term, LogCursor end, LogCursor committed);

    [LoggerMessage(4036, LogLevel.Information,
        "Group {Group:N}: catching up with leader {Leader:N} from log position {Last} to {Target}.")]
    public static partial void CatchUpStarted(ILogger logger, GroupId group, PeerId leader, LogCursor last, LogCursor target);

    [LoggerMessage(4037, LogLevel.Information,
        "Group {Group:N}: caught up with leader {Leader:N} at log position {Last}.")]
    public static partial void CatchUpCompleted(ILogger logger, GroupId group, PeerId leader, LogCursor last);

    [LoggerMessage(4038, LogLevel.Warning,
        "Group {Group:N}: rolled back committed entries (from {From} back to {To}) that conflict with the log of "
        + "leader {Leader:N}. Acknowledged writes may be lost. Use Safety.Majority to prevent this.")]
    public static partial void Diverged(ILogger logger, GroupId group, LogCursor from, LogCursor to, PeerId leader);

    [LoggerMessage(4039, LogLevel.Warning,
        "Group {Group:N}: committed entries between {To} and {From} conflict with the log of leader {Leader:N} and "
        + "must be rolled back, but the state machine cannot be rebuilt. The group stays offline on this node. Join "
        + "with a state machine factory, or implement IResettable.")]
    public static partial void MachineNotRebuildable(ILogger logger, GroupId group, LogCursor from, LogCursor to, PeerId leader);

    [LoggerMessage(4040, LogLevel.Warning,
        "Group {Group:N}: {Seen} voter processes are running, but at most {Limit} are allowed. Declare their "
        + "number with Safety.Majority(n, members), or run the additional processes as learners (for a collection, "
        + "use LeadershipPreference.Observer).")]
    public static partial void TooManyVoters(ILogger logger, GroupId group, int seen, int limit);

    [LoggerMessage(EventId = 4041,
        Message = "Group {Group:N} has no quorum on this node: it reaches {Present} voters and needs {Needed}. Writes on this node wait or fail until "
        + "the quorum is restored. 'mosaik status' names the missing voters and says how to restore it.")]
    public static partial void NoQuorum(ILogger logger, LogLevel level, GroupId group, int present, int needed);

    [LoggerMessage(4042, LogLevel.Information,
        "Group {Group:N}: voter {Member} was added at log index {Index}. The group now has {Members} voters.")]
    public static partial void VoterAdded(ILogger logger, GroupId group, GroupMember member, LogIndex index, int members);

    [LoggerMessage(4043, LogLevel.Information,
        "Group {Group:N}: voter {Member} was removed at log index {Index} ({Reason}). The group now has {Members} "
        + "voters.")]
    public static partial void VoterRemoved(
        ILogger logger, GroupId group, GroupMember member, string reason, LogIndex index, int members);

    [LoggerMessage(4240, LogLevel.Information,
        "Group {Group:N}: this leader needs {Milliseconds} ms to reach a quorum or to flush its disk, so it transfers leadership to {Successor:N}, "
        + "which is at least twice as fast.", EventName = "LeaderIsSlow")]
    public static partial void LeaderIsSlow(ILogger logger, GroupId group, long milliseconds, PeerId successor);

    [LoggerMessage(4241, LogLevel.Warning,
        "Group {Group:N}: the link between {Node:N} and {Peer:N} is cut, although {Witness:N} reaches both. One of the two leads. If the other is a "
        + "learner, a member that reaches both forwards its traffic. Otherwise its calls fail until leadership moves to a voter that reaches both. "
        + "Allow UDP between the two nodes, or configure a relay.")]
    public static partial void LinkIsCut(ILogger logger, GroupId group, PeerId node, PeerId peer, PeerId witness);

    [LoggerMessage(4230, LogLevel.Information, "Group {Group:N}: the voter count was changed to {Voters} at {Index}.", EventName = "Resized")]
    public static partial void VoterCountChanged(ILogger logger, GroupId group, int voters, LogIndex index);

    [LoggerMessage(4330, LogLevel.Information,
        "Group {Group:N} could not write its file 'voters'. After a restart, this node may not know the names of missing voters.")]
    public static partial void VotersNotRecorded(ILogger logger, Exception error, GroupId group);

    [LoggerMessage(4331, LogLevel.Warning,
        "Group {Group:N} accepts writes only while a member with a disk runs, and {Diskless} of its {Voters} voters have no data directory. " +
        "Set Mosaik:DataDirectory on more replicas.")]
    public static partial void QuorumWithoutDisks(ILogger logger, GroupId group, int diskless, int voters);

    [LoggerMessage(4320, LogLevel.Information,
        "Group {Group:N}: feature level {FeatureLevel} was activated at log index {Index}. Releases that do not support it can no longer join " +
        "the group or open its directory.")]
    public static partial void LevelActivated(ILogger logger, GroupId group, int featureLevel, LogIndex index);

    [LoggerMessage(4321, LogLevel.Warning,
        "Group {Group:N}: refused {Peer:N}, because feature level {Active} is active and the peer's release supports only level {Supported}. " +
        "Update the peer.")]
    public static partial void MemberBelowLevel(ILogger logger, GroupId group, PeerId peer, int active, int supported);

    [LoggerMessage(4322, LogLevel.Error, "Group {Group:N} is offline on this node, because {Reason}.")]
    public static partial void LevelUnsupported(ILogger logger, GroupId group, string reason);

    // State says whether the group is sealed (read-only for a migration) or accepts writes again.
    [LoggerMessage(4442, LogLevel.Information, "Group {Group:N} is {State} from log index {Index}.")]
    public static partial void SealChanged(ILogger logger, GroupId group, string state, LogIndex index);

    [LoggerMessage(4232, LogLevel.Warning,
        "Group {Group:N}: this voter leaves after {Time} without having been replaced. The group loses its quorum if more voters stop. " +
        "Stop replicas only when their replacements are ready, or raise ShutdownTimeout.")]
    public static partial void VoteNotHandedOver(ILogger logger, GroupId group, TimeSpan time);

    // Missing is empty or starts with "; missing: ".
    [LoggerMessage(9495, LogLevel.Information,
        "Group {Group:N}: this voter delays its shutdown for up to {Time} (QuorumHoldTime), because the other voters have no quorum without it. " +
        "It leaves when another voter has returned or replaced it, or when all replicas stop{Missing}.")]
    public static partial void HoldsQuorum(ILogger logger, GroupId group, TimeSpan time, string missing);

    [LoggerMessage(EventId = 9496, Message =
        "Group {Group:N}: this voter leaves, although the other voters have no quorum without it. Writes fail until a voter returns. " +
        "With the node's QuorumHoldTime, a ready replica waits that long for a missing voter{Missing}.")]
    public static partial void LeavesWithoutQuorum(ILogger logger, LogLevel level, GroupId group, string missing);

    [LoggerMessage(4044, LogLevel.Warning,
        "Group {Group:N}: Apply has been running for {Time} on a {Command} ({Count} commands in this batch), which "
        + "stalls the group on this node. Apply must not block on I/O. It must never wait for a call to its own "
        + "group, because that deadlocks.", EventName = "ApplyBlocks")]
    public static partial void ApplyIsBlocked(ILogger logger, GroupId group, string command, int count, TimeSpan time);

    [LoggerMessage(9435, LogLevel.Warning,
        "Group {Group:N}: the state machine is blocked, so the disposal does not wait for the group. The group keeps its files open and its "
        + "started calls pending until the state machine returns. Remove the blocking call from Apply or Query.")]
    public static partial void LeaveAbandoned(ILogger logger, GroupId group);

    [LoggerMessage(4050, LogLevel.Warning,
        "Group {Group:N}: {Method} has been running on a {Type} for longer than the election timeout of {Timeout}. This node sends and answers "
        + "no heartbeats meanwhile, so the group can lose its leader. Split the work into shorter calls, do it outside the state machine, "
        + "or raise ElectionTimeout. If you implement ApplyBatch, lower CommandQueueCapacity.")]
    public static partial void CallOutlastsElectionTimeout(ILogger logger, GroupId group, string method, string type, TimeSpan timeout);

    [LoggerMessage(4489, LogLevel.Warning,
        "Group {Group:N}: applying {Count} commands has taken more than {Time}, which stalls the group on this node. "
        + "The process is probably short of CPU or memory. Check its limits and its garbage collection pauses.")]
    public static partial void BuiltInApplyIsSlow(ILogger logger, GroupId group, int count, TimeSpan time);

    [LoggerMessage(4045, LogLevel.Warning,
        "Group {Group:N}: the state machine failed to save a snapshot. Until a snapshot succeeds, new or lagging "
        + "members must get one from another member.", EventName = "SaveFailed")]
    public static partial void SnapshotSaveFailed(ILogger logger, Exception error, GroupId group);

    [LoggerMessage(4046, LogLevel.Warning,
        "Group {Group:N}: the log has grown to {Megabytes} MiB ({Entries} commands). It is never compacted, "
        + "because new members replay all of it. To enable log compaction, implement ISnapshotable<TState>.")]
    public static partial void LogIsLarge(ILogger logger, GroupId group, long megabytes, ulong entries);

    [LoggerMessage(4049, LogLevel.Warning,
        "Group {Group:N}: this node steps down as leader, because its clock differs from that of most members and "
        + "it therefore cannot admit joining nodes. Synchronize the clock with NTP.")]
    public static partial void LeaderClockIsWrong(ILogger logger, GroupId group);

    [LoggerMessage(4047, LogLevel.Debug,
        "Could not send the trace context of commands to {Peer:N}; will retry later: {Reason}", EventName = "TracesNotTaken")]
    public static partial void TraceContextNotSent(ILogger logger, PeerId peer, string reason);

    [LoggerMessage(4460, LogLevel.Information,
        "Group {Group:N}: this node has released its outdated state, because the heap has no room for both that state and the snapshot "
        + "that replaces it. Local reads fail until the snapshot has arrived.", EventName = "Unloaded")]
    public static partial void StateUnloaded(ILogger logger, GroupId group);

    [LoggerMessage(EventId = 4107,
        Message = "Group {Group:N}: this node has no data for the group and waits for a member that does. It does not "
        + "bootstrap an empty group, because AllowBootstrap is false or its directory was corrupted.")]
    public static partial void WaitsForData(ILogger logger, LogLevel level, GroupId group);

    [LoggerMessage(4108, LogLevel.Warning,
        "Group {Group:N}: before it can become leader, this node waits up to {Time} for members that may have "
        + "newer data on disk: {Missing}")]
    public static partial void WaitsForKnownPeers(ILogger logger, GroupId group, TimeSpan time, IEnumerable<string> missing);

    [LoggerMessage(9203, LogLevel.Information, "Group {Group:N}: this node is downloading the backup.", EventName = "BackupRestoring")]
    public static partial void Restoring(ILogger logger, GroupId group);

    [LoggerMessage(9440, LogLevel.Warning,
        "Group {Group:N}: the members have applied the same commands, but their states differ. {Difference} Results depend on the member "
        + "that answers. Before any restart, run the repair that 'mosaik status' shows, and then make Apply deterministic.")]
    public static partial void StatesDiffer(ILogger logger, GroupId group, string difference);

    [LoggerMessage(9441, LogLevel.Information, "Group {Group:N}: no connected member has a different state at log index {Index}.")]
    public static partial void StatesAgree(ILogger logger, GroupId group, LogIndex index);

    [LoggerMessage(9442, LogLevel.Warning,
        "Group {Group:N}: the state machine has thrown an exception while its state was hashed, so this member was not compared with the others.")]
    public static partial void StateNotHashed(ILogger logger, Exception error, GroupId group);

    [LoggerMessage(9270, LogLevel.Warning,
        "Group {Group:N}: the members cannot compare their states, because the snapshots are handwritten, so a nondeterministic Apply "
        + "would go unnoticed. Implement IStateChecksum.")]
    public static partial void StatesAreNotCompared(ILogger logger, GroupId group);

    [LoggerMessage(9272, LogLevel.Warning,
        "Group {Group:N}: a snapshot exceeds {Bytes} bytes, so the group pauses to copy it to a temporary file, or into memory if that file fails. "
        + "Return chunks that later commands cannot change, and set HasImmutablePieces.")]
    public static partial void SnapshotCopyIsLarge(ILogger logger, Exception? fileError, GroupId group, long bytes);

    [LoggerMessage(9480, LogLevel.Warning,
        "Group {Group:N}: the state has {Bytes} bytes of JSON, and the heap has no room for a copy. Whenever that room is missing, snapshots are saved "
        + "without verification, and this member is not compared with the others. Raise the memory limit, or write the snapshots by hand.")]
    public static partial void StateIsNotVerified(ILogger logger, GroupId group, long bytes);

    [LoggerMessage(4093, LogLevel.Warning,
        "Group {Group:N}: a query from another member has failed here, so that member answers it from its own state. A caller with Mosaik 0.3 or Rust "
        + "sees a timeout instead. Later failures are not logged.")]
    public static partial void ForwardedQueryFailed(ILogger logger, GroupId group, Exception error);

    [LoggerMessage(9443, LogLevel.Information, "Group {Group:N}: this node has replaced its state with the state of {Source:N}, as an operator requested.")]
    public static partial void StateRepaired(ILogger logger, GroupId group, PeerId source);

    [LoggerMessage(9477, LogLevel.Information,
        "Group {Group:N}: this member saves a snapshot before it leaves, so that it restarts faster. It waits for at most {Time}.")]
    public static partial void SavesFinalSnapshot(ILogger logger, GroupId group, TimeSpan time);

    [LoggerMessage(9478, LogLevel.Information,
        "Group {Group:N}: this member leaves before its snapshot is complete. No data is lost, but the next start replays the log. "
        + "For faster restarts, raise HostOptions.ShutdownTimeout and leave Mosaik:ShutdownTimeout unset. "
        + "Without a host, raise NetworkOptions.ShutdownTimeout.")]
    public static partial void FinalSnapshotAbandoned(ILogger logger, GroupId group);

    [LoggerMessage(9481, LogLevel.Information,
        "Group {Group:N}: this member discards an early snapshot and keeps its log, because it has not found the latest writes in the backup. "
        + "No data is lost, but the next start replays the log.")]
    public static partial void SnapshotNotBackedUp(ILogger logger, GroupId group);
}
