using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Computes a lineage, which is the id of one bootstrap of a group. Isolated nodes can each bootstrap the group and write different entries
/// in term 1. Two entries of term 1 therefore match only if their lineages are equal (docs/protocol/groups.md#terms-and-lineage).
/// </summary>
internal static class Lineage
{
    /// <summary>Returns the lineage, given the leader of term 1. For a Rust node, the leader's incarnation id is all zeros.</summary>
    public static UniqueId Compute(GroupMember firstLeader)
    {
        Span<byte> input = stackalloc byte[GroupMember.Length];
        firstLeader.PeerId.CopyTo(input);
        firstLeader.Incarnation.CopyTo(input[PeerId.Length..]);
        Span<byte> result = stackalloc byte[UniqueId.Length];
        Blake3Hasher.Hash("mosaik.net/groups/lineage/1"u8, input, result);
        return UniqueId.FromRaw(result);
    }
}
