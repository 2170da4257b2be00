namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Lets the Raft leader choose the number of voters from the counts that the members are configured with
/// (docs/protocol/groups.md#changing-the-voter-count). Voters and standbys (members that are ready to become voters) take part.
/// Growing needs a majority and shrinking needs unanimity. A single misconfigured member therefore has no effect, and the count cannot
/// oscillate during a rolling restart.
/// </summary>
internal sealed class VoterCountAgreement(RaftSettings settings, BondTable bonds)
{
    /// <summary>
    /// Returns a larger count if more than half of the voters and standbys are configured with it, or a smaller count if all of them are.
    /// Returns <paramref name="current"/> otherwise.
    /// </summary>
    public int GetTargetCount(int current)
    {
        // Boyer-Moore majority vote: only the count that survives this pass can have a majority. A bond is the connection to a member.
        var leadingCount = settings.DesiredVoters;
        var margin = 1; // this node's own vote
        foreach (var bond in bonds)
        {
            if (bond is not { IsVoterOrStandby: true, Profile.DesiredVoters: { } desiredCount })
                continue;
            if (margin == 0)
                leadingCount = desiredCount;
            margin += desiredCount == leadingCount ? 1 : -1;
        }

        if (leadingCount == current)
            return current;

        // Count the members that agree with the surviving count, starting with this node.
        var totalCount = 1;
        var agreeingCount = settings.DesiredVoters == leadingCount ? 1 : 0;
        foreach (var bond in bonds)
        {
            totalCount += bond.IsVoterOrStandby ? 1 : 0;
            agreeingCount += bond.IsVoterOrStandby && bond.Profile.DesiredVoters == leadingCount ? 1 : 0;
        }

        var isAgreed = leadingCount > current ? agreeingCount > totalCount / 2 : agreeingCount == totalCount;
        return isAgreed ? leadingCount : current;
    }
}
