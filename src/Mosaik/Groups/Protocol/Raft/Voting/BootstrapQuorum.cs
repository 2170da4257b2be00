namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Ensures that identically configured voters bootstrap only one group in Majority mode (docs/protocol/groups.md#bootstrapping). Until the
/// bootstrap entry is known to be committed, elections and commits need a bootstrap quorum of F voters. If at most 2F − 1 voters are
/// running, any two such quorums overlap. After the bootstrap, the ordinary quorum applies.
/// </summary>
internal sealed class BootstrapQuorum(RaftSettings settings, ConfigLog configs)
{
    // Set once a voter from an earlier release connects. Under the legacy rule, exactly the configured number of voters must be present,
    // and there is no separate bootstrap quorum.
    private bool _usesLegacyRule;

    /// <summary>F, the size of the bootstrap quorum.</summary>
    public int BootstrapQuorumSize => ComputeSize(settings.InitialVoterCount, settings.MaxBootstrapMembers);

    /// <summary>Whether, and under which conditions, the driver allows this node to bootstrap the group.</summary>
    public BootstrapPermit Permit { get; set; }

    /// <summary>Whether the bootstrap needs a unanimous vote, which allows more than 2F − 1 voters.</summary>
    public bool NeedsEveryVote => Permit == BootstrapPermit.Unanimous && !_usesLegacyRule;

    /// <summary>The maximum number of voters that may run during the bootstrap.</summary>
    public int MaxBootstrapVoters
    {
        get
        {
            if (_usesLegacyRule)
                return settings.InitialVoterCount;
            return NeedsEveryVote ? int.MaxValue : (2 * BootstrapQuorumSize) - 1;
        }
    }

    /// <summary>The maximum number of voters that may run after the bootstrap.</summary>
    public int MaxVotersAfterBootstrap => _usesLegacyRule ? settings.InitialVoterCount + (settings.InitialVoterCount / 2) : int.MaxValue;

    /// <summary>Whether F voters are needed in addition to a quorum of the voter set.</summary>
    public bool IsActive => configs.Committed is null && !_usesLegacyRule;

    /// <summary>Computes F from the voter count and the configured maximum number of members, which is 0 if it is not set.</summary>
    public static int ComputeSize(int voterCount, int maxMembers) => Math.Max(voterCount, (maxMembers / 2) + 1);

    /// <summary>Called when a bond (a connection to another member) is established.</summary>
    public void OnBondUp(BondView bond) => _usesLegacyRule |= bond is { IsVoterOrStandby: true, SupportsBootstrapQuorum: false };
}
