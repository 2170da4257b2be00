using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Operations;

/// <summary>Decides whether one group can be recovered, and from which survivor (docs/protocol/cluster.md#choosing-a-survivor).</summary>
/// <param name="Verdict">The decision.</param>
/// <param name="Survivor">The member to promote; null unless the group can be recovered.</param>
/// <param name="Ahead">A member that cannot be promoted although its log is more complete, or null.</param>
internal sealed record RecoveryPlan(RecoveryVerdict Verdict, MemberReport? Survivor = null, MemberReport? Ahead = null)
{
    /// <param name="members">The reports of all members of the group that have answered.</param>
    /// <param name="running">The nodes that are known to run, whether or not they have opened the group.</param>
    public static RecoveryPlan Of(IReadOnlyList<MemberReport> members, params IReadOnlyCollection<PeerId> running)
    {
        var holders = MemberReport.WithData(members);
        var voters = holders.FindAll(static member => member.Has(MemberReportFlags.CanVote));
        var histories = voters.Where(static member => member.History is { IsAssigned: false }).DistinctBy(static member => member.HistoryId);
        if (voters.Exists(static member => member.Rival is not null) || histories.Skip(1).Any())
            return new(RecoveryVerdict.Conflict);
        if (members.Any(member => member.Has(MemberReportFlags.HasLeader) && (holders.Contains(member) || !member.Has(MemberReportFlags.HasData))))
            return new(RecoveryVerdict.HasQuorum);
        if (voters.Find(static member => !member.Has(MemberReportFlags.IsSuspended)) is not { } best)
            return new(RecoveryVerdict.NoSurvivor);

        // Only the most complete log counts, because a shorter one may have an outdated voter set whose quorum elects nobody.
        if (best.Shortfall == 0)
            return new(RecoveryVerdict.HasQuorum);
        if (members.Count(member => best.Unreached.Contains(new GroupMember(member.Node, member.Incarnation))) >= best.Shortfall)
            return new(RecoveryVerdict.Disconnected);
        if (best.Unreached.Any(voter => running.Contains(voter.PeerId) && !members.Any(member => member.Node == voter.PeerId && member.Has(MemberReportFlags.HasData))))
            return new(RecoveryVerdict.VoterIsIdle);
        return new(RecoveryVerdict.Recover, best, best.Log.IsBehind(holders[0].Log) ? holders[0] : null);
    }
}

internal enum RecoveryVerdict
{
    Recover,
    HasQuorum,

    /// <summary>A quorum of the voters is running, but they are not connected to each other.</summary>
    Disconnected,

    /// <summary>The node of a missing voter is running, but has not opened its log, which may have later writes.</summary>
    VoterIsIdle,

    /// <summary>The members have several histories.</summary>
    Conflict,

    /// <summary>No member that could be promoted has data.</summary>
    NoSurvivor,
}
