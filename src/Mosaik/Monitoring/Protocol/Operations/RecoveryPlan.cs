using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>
/// Decides whether a group that may have lost its quorum can be recovered, and which surviving member should become the only voter
/// (docs/protocol/cluster.md#choosing-a-survivor). Each bootstrap or recovery starts a new <i>history</i>: a log with its own id.
/// </summary>
/// <param name="Verdict">The decision.</param>
/// <param name="Survivor">The member to promote; null unless the group can be recovered.</param>
/// <param name="MemberAhead">
/// A member whose log is ahead of the survivor's log but that is not eligible for promotion, such as a learner. Null if there is no such
/// member.
/// </param>
internal sealed record RecoveryPlan(RecoveryVerdict Verdict, MemberReport? Survivor = null, MemberReport? MemberAhead = null)
{
    /// <summary>Orders the recoveries. A work queue comes first, because it adapts to the logs of its tables, which their recovery replaces.</summary>
    public static int GetOrder(MemberReport survivor) => survivor.HasFlag(MemberReportFlags.IsQueue) ? 0 : 1;

    /// <param name="members">The reports from all responding members of the group.</param>
    /// <param name="runningNodes">The nodes that are known to be running, whether or not they have opened the group.</param>
    public static RecoveryPlan FromReports(IReadOnlyList<MemberReport> members, params IReadOnlyCollection<PeerId> runningNodes)
    {
        // The list has the most up-to-date log first. It excludes members whose history has been replaced by another member's history.
        var membersWithData = MemberReport.GetMembersWithData(members);
        var voters = membersWithData.FindAll(static member => member.HasFlag(MemberReportFlags.CanVote));

        // Different history ids mean a split brain. The exception is a group that predates ids and got one retroactively, in an upgrade.
        // Its members can have different ids for the same log.
        var histories = voters.Where(static member => member.History is { HasRetroactiveId: false }).DistinctBy(static member => member.HistoryId);
        if (voters.Exists(static member => member.ConflictingHistoryId is not null) || histories.Skip(1).Any())
            return new(RecoveryVerdict.Conflict);

        // A known leader proves a quorum, unless the member that knows it holds data from a history that has since been replaced.
        var currentMembers = members.Where(member => membersWithData.Contains(member) || !member.HasFlag(MemberReportFlags.HasData));
        if (currentMembers.Any(static member => member.HasFlag(MemberReportFlags.HasLeader)))
            return new(RecoveryVerdict.HasQuorum);

        // Choose the most up-to-date voter that still participates. A voter is suspended if, for example, its disk is full.
        if (voters.Find(static member => !member.HasFlag(MemberReportFlags.IsSuspended)) is not { } survivor)
            return new(RecoveryVerdict.NoSurvivor);

        // QuorumShortfall is the number of voters that a member lacks for a quorum. Trust only the survivor's number: a shorter log may
        // contain an outdated voter set, and a quorum of those voters could not elect a leader.
        if (survivor.QuorumShortfall == 0)
            return new(RecoveryVerdict.HasQuorum);

        // If enough of the missing voters have responded, they are alive, and only their connections to the survivor are down.
        // The incarnation must match, because a node that has lost its state is no longer the same voter.
        if (members.Count(member => survivor.DisconnectedVoters.Contains(new GroupMember(member.Node, member.Incarnation)))
            >= survivor.QuorumShortfall)
            return new(RecoveryVerdict.Disconnected);

        // A missing voter whose node is running but has reported no data may still have newer writes on its disk.
        if (survivor.DisconnectedVoters.Any(voter => runningNodes.Contains(voter.PeerId)
            && !members.Any(member => member.Node == voter.PeerId && member.HasFlag(MemberReportFlags.HasData))))
            return new(RecoveryVerdict.VoterLogNotLoaded);
        var memberAhead = survivor.LastLogPosition.IsBehind(membersWithData[0].LastLogPosition) ? membersWithData[0] : null;
        return new(RecoveryVerdict.Recover, survivor, memberAhead);
    }
}

internal enum RecoveryVerdict
{
    Recover,
    HasQuorum,

    /// <summary>A quorum of the voters is running, but they are not connected to each other.</summary>
    Disconnected,

    /// <summary>A missing voter's node is running but has not loaded the group's log. That log may contain newer writes.</summary>
    VoterLogNotLoaded,

    /// <summary>The members have conflicting log histories (split brain), which must be resolved first.</summary>
    Conflict,

    /// <summary>None of the members that are eligible for promotion has any data.</summary>
    NoSurvivor,
}
