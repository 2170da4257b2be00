using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Explains why a group has no quorum or is suspended.</summary>
internal static class MissingVotersText
{
    /// <summary>Returns the explanation as a clause to embed in a message, or null if the group has a leader or enough voters.</summary>
    public static string? Of(in RaftStatus status)
    {
        if (status.Suspension is { } suspension)
            return suspension.Reason;
        var (members, needed, present, withoutState, allowBootstrap) = status.QuorumStatus;
        if (needed == 0 || status.Leader is not null || status.State != RaftState.Running)
            return null;
        if (members == 0 && !allowBootstrap && !status.AwaitsBackup)
            return "this member has no data and is not allowed to bootstrap the group, so it waits for a leader that "
                + "has the data";
        if (status.BootstrapObstacle is { } obstacle)
            return obstacle;
        if (present >= needed)
            return null;
        if (members == 0)
            return $"{present} of the {needed} voters needed to bootstrap the group are reachable";
        if (status.QuorumStatus.AwaitsStandbys && status.History is { IsUnconfirmedRestore: true })
            return $"{present} of {members} voters have its data; it comes online when {needed} replicas have copied the data";
        if (status.QuorumStatus.AwaitsStandbys)
            return $"{present} of {members} voters remain after voters without disks have stopped; writes resume when {needed} replicas run";
        var missing = VoterRecord.DescribeMissing(status.VoterRecords);
        if (members - withoutState < needed)
            return $"{withoutState} of {members} voters restarted without their state, so the group cannot recover "
                + $"automatically{missing}";
        return $"{present} of {members} voters are reachable, {needed} are needed"
            + (withoutState > 0 ? $"; {withoutState} restarted without state" : "") + missing;
    }
}
