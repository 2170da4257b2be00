namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Majority: the quorum rule that lets identically configured voters bootstrap exactly one group (docs/protocol/groups.md#bootstrapping). Among at
/// most 2F − 1 voters, any two sets of F intersect. Elections and commits therefore need F voters until the bootstrap entry is known to be
/// committed. Afterwards only the voter set counts.
/// </summary>
internal sealed class BootstrapQuorum(RaftSettings settings, ConfigLog configs)
{
    private bool _usesLegacyRule;

    /// <summary>F, the size of the bootstrap quorum.</summary>
    public int BootstrapQuorumSize => SizeFor(settings.Voters, settings.Members);

    /// <summary>What the driver allows while the log has no voter set.</summary>
    public BootstrapPermit Permit { get; set; }

    /// <summary>Whether the bootstrap needs a unanimous vote, which allows more than 2F − 1 voters.</summary>
    public bool NeedsEveryVote => Permit == BootstrapPermit.Unanimous && !_usesLegacyRule;

    /// <summary>The maximum number of voters that may run during the bootstrap.</summary>
    public int MaxBootstrapVoters => _usesLegacyRule ? settings.Voters : NeedsEveryVote ? int.MaxValue : (2 * BootstrapQuorumSize) - 1;

    /// <summary>The maximum number of voters that may run after the bootstrap.</summary>
    public int MaxVotersAfterBootstrap => _usesLegacyRule ? settings.Voters + (settings.Voters / 2) : int.MaxValue;

    /// <summary>Whether F voters are needed in addition to a quorum of the voter set.</summary>
    public bool IsActive => configs.Committed is null && !_usesLegacyRule;

    /// <summary>F for a voter count and the configured number of members, if any.</summary>
    public static int SizeFor(int voters, int members) => Math.Max(voters, (members / 2) + 1);

    /// <summary>Uses the old rule once a voter of an earlier version connects: exactly n voters bootstrap, and only the voter set counts.</summary>
    public void OnBondUp(BondView bond) => _usesLegacyRule |= bond is { IsVoter: true, SupportsBootstrapQuorum: false };
}
