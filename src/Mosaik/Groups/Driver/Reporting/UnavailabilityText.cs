using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Explains why a group has no quorum, or why this node has suspended its part in the group.</summary>
internal static class UnavailabilityText
{
    /// <summary>Whether an explanation says that too few voters are reachable. A running node that has not opened the group is not.</summary>
    public static bool CountsReachableVoters(string explanation) => explanation.Contains(" are reachable", StringComparison.Ordinal);

    /// <summary>Returns the reason to report for a failed call. Raft sees a failed disk only as the loss of its leader.</summary>
    public static OfflineReason GetRootReason(OfflineReason reason, in RaftStatus status) => status.Suspension is { IsDiskFault: true }
        && reason is OfflineReason.NoLeader or OfflineReason.Candidate or OfflineReason.LeadershipLost or OfflineReason.ForwardTimeout
            ? OfflineReason.DiskUnavailable
            : reason;

    /// <summary>Returns the explanation as a clause to embed in a message, or null if the group has a leader or enough voters.</summary>
    public static string? Describe(in RaftStatus status)
    {
        if (status.Suspension is { } suspension)
            return suspension.Reason;
        var (voterCount, quorumSize, reachableCount, withoutStateCount, allowBootstrap) = status.QuorumStatus;
        if (status.Leader is not null || status.State != RaftState.Running)
            return null;
        if (quorumSize == 0) // the group needs no fixed quorum
            return status.BootstrapBlocker;

        // A group has no voters until it is bootstrapped. A member that awaits a restore from backup is not waiting for a leader.
        if (voterCount == 0 && !allowBootstrap && !status.AwaitsBackup)
            return "this member has no data and is not allowed to bootstrap the group, so it waits for a leader that "
                + "has the data";
        if (status.BootstrapBlocker is { } blocker)
            return blocker;
        if (reachableCount >= quorumSize)
            return null;
        if (voterCount == 0)
            return $"{reachableCount} of the {quorumSize} voters needed to bootstrap the group are reachable";

        // The voter set can be smaller than a majority of its configured size. The group then waits for other members (standbys) to become
        // voters. This happens after a restore from backup, and after voters without disks have stopped.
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
