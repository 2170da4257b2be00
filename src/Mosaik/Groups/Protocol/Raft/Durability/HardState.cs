using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>What a member persists besides its log and its snapshot. Safety depends on the term and the vote; the rest may be stale.</summary>
/// <remarks>The lists are compared by reference. Their owners replace them when they change.</remarks>
/// <param name="Term">The current term.</param>
/// <param name="Vote">The candidate that the member voted for in that term.</param>
/// <param name="Committed">The commit index.</param>
/// <param name="Lineage">In Available, the id of the bootstrap that wrote the entries of term 1.</param>
/// <param name="IsMixed">In Available, whether the group has ever had a legacy peer.</param>
/// <param name="KnownPeers">In Available, the other members with a disk at the last commit, in ascending order.</param>
/// <param name="Watermarks">In Majority, how far the other members are known to have persisted.</param>
internal readonly record struct HardState(
    Term Term, GroupMember? Vote, LogIndex Committed, UniqueId? Lineage, bool IsMixed, IReadOnlyList<PeerId> KnownPeers,
    IReadOnlyList<DurableWatermark> Watermarks)
{
    /// <summary>The state of a member that has never run.</summary>
    public static HardState Empty { get; } = new(Term.Zero, null, LogIndex.Zero, null, IsMixed: false, [], []);

    /// <summary>Whether both have the same term and vote.</summary>
    public bool HasSameVote(in HardState other) => Term == other.Term && Vote == other.Vote;
}
