using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Computes the id of a bootstrap. Any number of isolated nodes can write entries of term 1, so such entries are the same only if their lineages
/// are equal (docs/protocol/groups.md#terms-and-lineage).
/// </summary>
internal static class Lineage
{
    /// <summary>The lineage of the bootstrap that a member led. A legacy peer has the default incarnation.</summary>
    public static UniqueId Of(GroupMember firstLeader)
    {
        Span<byte> hashed = stackalloc byte[GroupMember.Length];
        firstLeader.PeerId.CopyTo(hashed);
        firstLeader.Incarnation.CopyTo(hashed[PeerId.Length..]);
        Span<byte> result = stackalloc byte[UniqueId.Length];
        Blake3Hasher.Hash("mosaik.net/groups/lineage/1"u8, hashed, result);
        return UniqueId.FromRaw(result);
    }
}
