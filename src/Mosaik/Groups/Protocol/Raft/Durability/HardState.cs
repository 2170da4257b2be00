using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>
/// The Raft state that a member persists in addition to its log and snapshot. The term and vote are required for safety; the other fields
/// may be stale.
/// </summary>
/// <remarks>The lists are compared by reference, so a changed list must be a new instance.</remarks>
/// <param name="Term">The current term.</param>
/// <param name="Vote">The candidate that the member voted for in that term.</param>
/// <param name="CommitIndex">The commit index.</param>
/// <param name="Lineage">
/// In Available mode (no fixed quorum), isolated nodes can each bootstrap the group. This id says which bootstrap wrote the entries of term 1.
/// </param>
/// <param name="HasHadRustPeer">In Available mode, whether the group has ever had a member without the .NET extensions, such as a Rust node.</param>
/// <param name="KnownPeers">
/// In Available mode, the peers with a data directory that were connected at the last commit, in ascending order. After a restart, the
/// member waits for enough of these peers before it takes part in elections.
/// </param>
/// <param name="Watermarks">
/// In Majority mode, the term and index that each other member has reported as durable. They reveal a member restored from a stale copy.
/// </param>
internal readonly record struct HardState(
    Term Term, GroupMember? Vote, LogIndex CommitIndex, UniqueId? Lineage, bool HasHadRustPeer, IReadOnlyList<PeerId> KnownPeers,
    IReadOnlyList<DurableWatermark> Watermarks)
{
    /// <summary>The state of a member that has never run.</summary>
    public static HardState Empty { get; } = new(Term.Zero, null, LogIndex.Zero, null, HasHadRustPeer: false, [], []);

    public bool HasSameTermAndVote(in HardState other) => Term == other.Term && Vote == other.Vote;
}
