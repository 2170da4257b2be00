namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Majority: how any number of equal voters found one group, and never two (docs/protocol/groups.md#founding). Of at most 2F − 1 voters any
/// two sets of F share one: so F of them elect and commit, until the founding is known to be committed and its roster takes over.
/// </summary>
internal sealed class FoundingRule(RaftSettings settings, RosterLog rosters)
{
    private bool _knowsOnlyRosters;

    /// <summary>F.</summary>
    public int Founders => Math.Max(settings.Voters, (settings.Members / 2) + 1);

    /// <summary>How many voters may run at the founding.</summary>
    public int MostFounding => _knowsOnlyRosters ? settings.Voters : (2 * Founders) - 1;

    /// <summary>How many afterwards.</summary>
    public int MostLater => _knowsOnlyRosters ? settings.Voters + (settings.Voters / 2) : MostFounding;

    /// <summary>Whether F voters are needed besides a quorum of the roster.</summary>
    public bool IsInForce => rosters.Committed is null && !_knowsOnlyRosters;

    /// <summary>A voter of an earlier version counts by the roster alone: with it there must be exactly n, and that is enough.</summary>
    public void OnCome(BondView bond) => _knowsOnlyRosters |= bond is { IsVoter: true, FoundsAmongMany: false };

    /// <summary>The first roster: the founder, then those with a disk, then by id.</summary>
    public Roster Choose(Election election, BondTable bonds) => new(election.Granted
        .OrderByDescending(m => (m == settings.Member, bonds.Find(m) is { IsDurable: true }))
        .Take(settings.Voters));
}
