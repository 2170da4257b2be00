namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Prevents two sets of voters from bootstrapping the same group separately in Majority mode (docs/protocol/groups.md#bootstrapping). A new
/// group has no agreed voter set of which to take a majority. Until its first configuration is known to be committed, elections and commits
/// therefore need a fixed number of votes, F. If at most 2F − 1 nodes run as voters, any two such bootstrap quorums overlap.
/// </summary>
internal sealed class BootstrapQuorum(RaftSettings settings, ConfigLog configs)
{
    /// <summary>F, the size of the bootstrap quorum.</summary>
    public int BootstrapQuorumSize => ComputeSize(settings.InitialVoterCount, settings.MaxBootstrapMembers);

    /// <summary>Whether, and under which conditions, the driver allows this node to bootstrap the group.</summary>
    public BootstrapPermit Permit { get; set; }

    /// <summary>Whether the bootstrap needs a unanimous vote, which allows more than 2F − 1 voters.</summary>
    public bool NeedsEveryVote => Permit == BootstrapPermit.Unanimous;

    /// <summary>The maximum number of voters that may run during the bootstrap.</summary>
    public int MaxBootstrapVoters => NeedsEveryVote ? int.MaxValue : (2 * BootstrapQuorumSize) - 1;

    /// <summary>Whether F votes are needed in addition to the ordinary quorum.</summary>
    public bool IsActive => configs.Committed is null;

    /// <summary>Computes F: the configured voter count, or a majority of <paramref name="maxMembers"/> (0 if not set) if that is more.</summary>
    public static int ComputeSize(int voterCount, int maxMembers) => Math.Max(voterCount, (maxMembers / 2) + 1);
}
