namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Majority: the voter count on which the members' settings agree (docs/protocol/groups.md#changing-the-voter-count). One member with a
/// wrong setting changes nothing, and the two rules exclude each other, so that the size does not oscillate during a rolling restart.
/// </summary>
internal sealed class SizeAgreement(RaftSettings settings, BondTable bonds)
{
    /// <summary>
    /// A larger count that more than half of the voters and standbys want, or a smaller count that all of them want. Otherwise, and while a
    /// member of an earlier version is bonded, the current size.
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
