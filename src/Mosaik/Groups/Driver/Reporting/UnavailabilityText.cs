using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Explains why a group has no quorum or is suspended.</summary>
internal static class UnavailabilityText
{
    /// <summary>Returns the explanation as a clause to embed in a message, or null if the group has a leader or enough voters.</summary>
    public static string? Describe(in RaftStatus status)
    {
        if (status.Suspension is { } suspension)
            return suspension.Reason;
        var (voterCount, quorumSize, reachableCount, withoutStateCount, allowBootstrap) = status.QuorumStatus;
        if (quorumSize == 0 || status.Leader is not null || status.State != RaftState.Running)
            return null;
        if (voterCount == 0 && !allowBootstrap && !status.AwaitsBackup) // a group has no voters until it is bootstrapped
            return "this member has no data and is not allowed to bootstrap the group, so it waits for a leader that "
                + "has the data";
        if (status.BootstrapBlocker is { } blocker)
            return blocker;
        if (reachableCount >= quorumSize)
            return null;
        if (voterCount == 0)
            return $"{reachableCount} of the {quorumSize} voters needed to bootstrap the group are reachable";

        // AwaitsStandbys: the voter set is smaller than a majority of its target size, and waits for more members to become voters.
        if (status.QuorumStatus.AwaitsStandbys && status.History is { IsUnconfirmedRestore: true })
            return $"{reachableCount} of {voterCount} voters have its data; it comes online when {quorumSize} replicas have copied the data";
        if (status.QuorumStatus.AwaitsStandbys)
            return $"{reachableCount} of {voterCount} voters remain after voters without disks have stopped; writes resume when {quorumSize} replicas run";
        var missingVotersText = VoterRecord.DescribeMissing(status.VoterRecords);
        if (voterCount - withoutStateCount < quorumSize)
            return $"{withoutStateCount} of {voterCount} voters restarted without their state, so the group cannot recover "
                + $"automatically{missingVotersText}";
        return $"{reachableCount} of {voterCount} voters are reachable, {quorumSize} are needed"
            + (withoutStateCount > 0 ? $"; {withoutStateCount} restarted without state" : "") + missingVotersText;
    }
}
