namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Chooses the target voter count in Majority mode from the members' configured counts (docs/protocol/groups.md#changing-the-voter-count).
/// Growing needs a majority and shrinking needs unanimity. A single misconfigured member therefore has no effect, and the count cannot
/// oscillate during a rolling restart.
/// </summary>
internal sealed class SizeAgreement(RaftSettings settings, BondTable bonds)
{
    /// <summary>
    /// Returns a larger count if more than half of the voters and standbys are configured with it, or a smaller count if all of them are.
    /// Returns <paramref name="current"/> otherwise, and also while a member without resizing support is connected.
    /// </summary>
    public int Of(int current)
    {
        // Boyer-Moore majority vote: only the count that survives this pass can have a majority.
        var (wanted, lead) = (settings.DesiredVoters, 1);
        foreach (var bond in bonds)
        {
            if (bond.Profile.DesiredVoters is not { } desired)
                return current;
            if (!bond.IsVoter)
                continue;
            if (lead == 0)
                wanted = desired;
            lead += desired == wanted ? 1 : -1;
        }

        if (wanted == current)
            return current;
        var (all, agreeing) = (1, settings.DesiredVoters == wanted ? 1 : 0);
        foreach (var bond in bonds)
        {
            all += bond.IsVoter ? 1 : 0;
            agreeing += bond.IsVoter && bond.Profile.DesiredVoters == wanted ? 1 : 0;
        }

        var isAgreed = wanted > current ? agreeing > all / 2 : agreeing == all;
        return isAgreed ? wanted : current;
    }
}
