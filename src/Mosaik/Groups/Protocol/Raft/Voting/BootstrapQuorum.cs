namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Majority: how any number of equal voters found one group, and never two (docs/protocol/groups.md#bootstrapping). Of at most 2F − 1 voters any
/// two sets of F share one: so F of them elect and commit, until the founding is known to be committed and its roster takes over.
/// </summary>
internal sealed class BootstrapQuorum(RaftSettings settings, ConfigLog configs)
{
    private bool _knowsOnlyRosters;

    /// <summary>F.</summary>
    public int Founders => FoundersOf(settings.Voters, settings.Members);

    /// <summary>What the driver allows while the log has no roster.</summary>
    public BootstrapPermit Permit { get; set; }

    /// <summary>Whether more than 2F − 1 voters bootstrap, which needs the vote of each.</summary>
    public bool NeedsEveryVote => Permit == BootstrapPermit.Unanimous && !_knowsOnlyRosters;

    /// <summary>How many voters may run at the founding.</summary>
    public int MostFounding => _knowsOnlyRosters ? settings.Voters : NeedsEveryVote ? int.MaxValue : (2 * Founders) - 1;

    /// <summary>How many afterwards.</summary>
    public int MostLater => _knowsOnlyRosters ? settings.Voters + (settings.Voters / 2) : int.MaxValue;

    /// <summary>Whether F voters are needed besides a quorum of the roster.</summary>
    public bool IsInForce => configs.Committed is null && !_knowsOnlyRosters;

    /// <summary>F for a voter count and the configured number of members, if any.</summary>
    public static int FoundersOf(int voters, int members) => Math.Max(voters, (members / 2) + 1);

    /// <summary>A voter of an earlier version counts by the roster alone: with it there must be exactly n, and that is enough.</summary>
    public void OnCome(BondView bond) => _knowsOnlyRosters |= bond is { IsVoter: true, FoundsAmongMany: false };

    /// <summary>The first roster: the founder, then those with a disk, then those in the zone with the fewest voters, then by id.</summary>
    public VoterSet Choose(Election election, BondTable bonds)
    {
        var zones = new Zones(settings, bonds);
        var roster = new VoterSet([settings.Member]);
        while (roster.Count < settings.Voters)
        {
            roster = roster.With(election.Granted.Where(m => !roster.Contains(m))
                .MinBy(m => (bonds.Find(m) is not { IsDurable: true }, zones.VotersBeside(m, roster), m)));
        }

        return roster;
    }
}
