using Microsoft.Extensions.Logging;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Log messages of groups; event ids 4xxx.</summary>
internal static partial class GroupsLog
{
    [LoggerMessage(4001, LogLevel.Information, "Group {Group:N}: joined; its full id is {Id}.")]
    public static partial void GroupJoined(ILogger logger, GroupId group, GroupId id);

    [LoggerMessage(4002, LogLevel.Information, "Group {Group:N}: left.")]
    public static partial void GroupLeft(ILogger logger, GroupId group);

    [LoggerMessage(4003, LogLevel.Error, "Group {Group:N}: ended on this node, because of a failure.")]
    public static partial void GroupFailed(ILogger logger, Exception cause, GroupId group);

    [LoggerMessage(4004, LogLevel.Warning, "Group {Group:N}: joined again; of the second call is not used: {Differences}")]
    public static partial void JoinedAgain(ILogger logger, GroupId group, string differences);

    [LoggerMessage(4005, LogLevel.Warning, "Group {Group:N}: the leadership token's callbacks failed.")]
    public static partial void LeadershipCallbackFailed(ILogger logger, Exception cause, GroupId group);

    [LoggerMessage(4011, LogLevel.Information, "Group {Group:N}: bonded with {Peer:N}.")]
    public static partial void BondFormed(ILogger logger, GroupId group, PeerId peer);

    [LoggerMessage(4012, LogLevel.Information, "Group {Group:N}: bond with {Peer:N} lost: {Code}.")]
    public static partial void BondLost(ILogger logger, GroupId group, PeerId peer, CloseCode code);

    [LoggerMessage(EventId = 4013, Message = "Group {Group:N}: {Peer:N} could not be bonded with: {Problem}")]
    public static partial void DialFailed(ILogger logger, LogLevel level, GroupId group, PeerId peer, string problem);

    [LoggerMessage(4014, LogLevel.Debug, "Group {Group:N}: handshake of {Peer:N} refused: {Code}.")]
    public static partial void HandshakeRefused(ILogger logger, GroupId group, PeerId peer, CloseCode code);

    [LoggerMessage(4015, LogLevel.Debug, "A handshake of {Peer:N} ended before it began: {Problem}")]
    public static partial void HandshakeFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(4016, LogLevel.Warning,
        "Group {Group:N}: the bond with {Peer:N} is too slow; it skips entries ({Suppressed} similar messages " +
        "suppressed).")]
    public static partial void SlowBond(ILogger logger, GroupId group, PeerId peer, int suppressed);

    [LoggerMessage(4017, LogLevel.Error, "Group {Group:N}: the bond with {Peer:N} failed.")]
    public static partial void BondFailed(ILogger logger, Exception error, GroupId group, PeerId peer);

    [LoggerMessage(4018, LogLevel.Warning,
        "Group {Group:N}: {Peer:N} sent {Count} peer entries that do not verify ({Suppressed} similar " +
        "messages suppressed).")]
    public static partial void InvalidEntries(ILogger logger, GroupId group, PeerId peer, int count, int suppressed);

    [LoggerMessage(4091, LogLevel.Information, "Group {Group:N}: {Who} is refused: {Reason}.")]
    public static partial void TicketRefused(ILogger logger, GroupId group, string who, string reason);

    [LoggerMessage(4019, LogLevel.Warning, "Group {Group:N}: the ticket validators failed for {Peer:N}, which counts as no.")]
    public static partial void ValidatorFailed(ILogger logger, Exception error, GroupId group, PeerId peer);

    [LoggerMessage(4020, LogLevel.Warning, "Group {Group:N}: this node takes no part: its own tickets are not valid, or another process has its identity.")]
    public static partial void Unauthorized(ILogger logger, GroupId group);

    [LoggerMessage(4029, LogLevel.Warning,
        "Group {Group:N}: {Peer:N} is a member, but has no room for one more bond with this node, which does not lead alone meanwhile. " +
        "Nodes of earlier versions take 256 groups and collections from one peer: update it, or have fewer in common with it.")]
    public static partial void NoRoom(ILogger logger, GroupId group, PeerId peer);

    [LoggerMessage(4031, LogLevel.Debug, "Group {Group:N}: election in term {Term}.")]
    public static partial void ElectionStarted(ILogger logger, GroupId group, Term term);

    [LoggerMessage(4032, LogLevel.Information, "Group {Group:N}: {Leader:N} leads in term {Term}.")]
    public static partial void LeaderElected(ILogger logger, GroupId group, PeerId leader, Term term);

    [LoggerMessage(4033, LogLevel.Information, "Group {Group:N}: {Leader:N} leads no longer, term {Term}.")]
    public static partial void LeaderLost(ILogger logger, GroupId group, PeerId leader, Term term);

    [LoggerMessage(4034, LogLevel.Information, "Group {Group:N}: {Rival:N} leads in term {Term} too; a new election decides.")]
    public static partial void RivalLeader(ILogger logger, GroupId group, PeerId rival, Term term);

    [LoggerMessage(4035, LogLevel.Information,
        "Group {Group:N}: {Leader:N} is not followed in term {Term}: its log ends at {End}, committed here is " +
        "{Committed}.")]
    public static partial void RefusedLeader(
        ILogger logger, GroupId group, PeerId leader, Term term, LogCursor end, LogCursor committed);

    [LoggerMessage(4036, LogLevel.Information, "Group {Group:N}: catching up with {Leader:N} from {Last} to {Target}.")]
    public static partial void CatchUpStarted(ILogger logger, GroupId group, PeerId leader, LogCursor last, LogCursor target);

    [LoggerMessage(4037, LogLevel.Information, "Group {Group:N}: caught up with {Leader:N} at {Last}.")]
    public static partial void CatchUpCompleted(ILogger logger, GroupId group, PeerId leader, LogCursor last);

    [LoggerMessage(4038, LogLevel.Warning,
        "Group {Group:N}: committed entries were taken back, from {From} to {To}, because leader {Leader:N} " +
        "has others.")]
    public static partial void Diverged(ILogger logger, GroupId group, LogCursor from, LogCursor to, PeerId leader);

    [LoggerMessage(4039, LogLevel.Warning,
        "Group {Group:N}: committed entries from {To} to {From} had to be taken back for leader {Leader:N}, " +
        "but the machine cannot be rebuilt; the group stays offline here. Join with a factory, or implement " +
        "IResettable.")]
    public static partial void MachineNotRebuildable(ILogger logger, GroupId group, LogCursor from, LogCursor to, PeerId leader);

    [LoggerMessage(4040, LogLevel.Warning,
        "Group {Group:N}: {Seen} voter processes are running, at most {Limit} may. Say how many there are, " +
        "with Safety.Majority(n, members), or start further copies as learners, and open a collection there with LeadershipPreference.Observer.")]
    public static partial void TooManyVoters(ILogger logger, GroupId group, int seen, int limit);

    [LoggerMessage(4041, LogLevel.Warning, "Group {Group:N}: {Present} voters are present, {Needed} are needed; writes fail.")]
    public static partial void NoQuorum(ILogger logger, GroupId group, int present, int needed);

    [LoggerMessage(4042, LogLevel.Information, "Group {Group:N}: voter {Member} was added at {Index}; members now: {Members}.")]
    public static partial void VoterAdded(ILogger logger, GroupId group, GroupMember member, LogIndex index, int members);

    [LoggerMessage(4043, LogLevel.Information,
        "Group {Group:N}: voter {Member} was removed at {Index} ({Reason}); members now: {Members}.")]
    public static partial void VoterRemoved(
        ILogger logger, GroupId group, GroupMember member, string reason, LogIndex index, int members);

    [LoggerMessage(4230, LogLevel.Information, "Group {Group:N}: the voter count was changed to {Voters} at {Index}.")]
    public static partial void Resized(ILogger logger, GroupId group, int voters, LogIndex index);

    [LoggerMessage(4231, LogLevel.Warning,
        "Group {Group:N}: refused {Peer:N}, because the voter count of this group was changed and the peer's version of Mosaik cannot read " +
        "such a group. Update the peer.")]
    public static partial void OutdatedMember(ILogger logger, GroupId group, PeerId peer);

    [LoggerMessage(4232, LogLevel.Warning,
        "Group {Group:N}: this voter leaves after {Time} without having been replaced. The group loses its quorum if more voters stop. " +
        "Stop replicas only when their replacements are ready, or raise ShutdownTimeout.")]
    public static partial void VoteNotHandedOver(ILogger logger, GroupId group, TimeSpan time);

    [LoggerMessage(4044, LogLevel.Warning,
        "Group {Group:N}: Apply has been busy for {Time} with a {Command} ({Count} commands in this batch), and the group stands " +
        "still here. Apply must not wait: not for I/O, and never for a call of its own group, which can only end after it.")]
    public static partial void ApplyBlocks(ILogger logger, GroupId group, string command, int count, TimeSpan time);

    [LoggerMessage(4045, LogLevel.Warning,
        "Group {Group:N}: the machine could not save its state for a member that came late; that member asks another one.")]
    public static partial void SaveFailed(ILogger logger, Exception error, GroupId group);

    [LoggerMessage(4046, LogLevel.Warning,
        "Group {Group:N}: the log holds {Megabytes} MiB in {Entries} commands, and keeps growing, because members that come late " +
        "replay all of it. A machine that is ISnapshotable and uses SnapshotSync needs only the end.")]
    public static partial void LogIsLarge(ILogger logger, GroupId group, long megabytes, ulong entries);

    [LoggerMessage(4048, LogLevel.Warning,
        "Group {Group:N}: its {Machine} is that of another group as well. Both change it: give each group a machine of its own.")]
    public static partial void MachineIsShared(ILogger logger, GroupId group, string machine);

    [LoggerMessage(4049, LogLevel.Warning,
        "Group {Group:N}: this node gives the lead away, because its clock differs from that of most members, so that it cannot let newcomers in. "
        + "Set it by a time server (NTP).")]
    public static partial void LeaderClockIsWrong(ILogger logger, GroupId group);

    [LoggerMessage(4047, LogLevel.Debug, "{Peer:N} is not told to which traces commands belong, and is asked again later: {Reason}")]
    public static partial void TracesNotTaken(ILogger logger, PeerId peer, string reason);
}
