using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>How many voters are present, and how many a quorum needs. All counts are zero in a group without a voter set.</summary>
/// <param name="VoterCount">The size of the current voter set; 0 until the bootstrap is known to be committed.</param>
/// <param name="QuorumSize">The quorum size, or the size of the bootstrap quorum while VoterCount is 0.</param>
/// <param name="PresentCount">The number of voters that are present, including this node if it is a voter.</param>
/// <param name="LostStateCount">The number of voters whose node has restarted without its state.</param>
/// <param name="AllowBootstrap">Whether this node would take part in a bootstrap.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct QuorumStatus(int VoterCount, int QuorumSize, int PresentCount, int LostStateCount, bool AllowBootstrap = true)
{
    /// <summary>
    /// Whether the voter set has shrunk below a majority of its target size, and is waiting for new members. The counts then refer to the
    /// target size.
    /// </summary>
    public bool AwaitsStandbys { get; init; }

    /// <summary>Whether the group is bootstrapping, so that the counts refer to the bootstrap quorum.</summary>
    public bool IsBootstrapping => VoterCount == 0 && QuorumSize > 0;

    /// <summary>Whether too few voters are present to elect a leader or to commit.</summary>
    public bool LacksQuorum => PresentCount < QuorumSize;
}
