using System.Buffers.Binary;
using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// Derives a group's id with a chain of hashes (docs/protocol/groups.md#identity). The inputs are its key, its options, and the signatures
/// (configuration fingerprints) of its state machine, its state sync (catch-up) protocol and its ticket validators. Nothing else affects the id.
/// </summary>
internal static class GroupIdentity
{
    public static GroupId ComputeId(
        GroupKey key,
        ConsensusOptions consensus,
        UniqueId machineSignature,
        UniqueId syncSignature,
        IEnumerable<ITicketValidator> validators,
        Safety safety)
    {
        var id = key.Secret.Hashed()
            .Derive(HashConsensusOptions(consensus))
            .Derive(machineSignature)
            .Derive(syncSignature);
        foreach (var validator in validators)
            id = id.Derive(validator.Signature);
        return WithSafety((GroupId)id, safety);
    }

    /// <summary>Derives the id for a safety mode from the id that the same group has with <see cref="Safety.Available"/>.</summary>
    public static GroupId WithSafety(GroupId baseId, Safety safety) => safety.Digest is { } digest ? (GroupId)baseId.Derive(digest) : baseId;

    /// <summary>Hashes the three heartbeat options as 128-bit little-endian integers, with times in milliseconds.</summary>
    public static UniqueId HashConsensusOptions(ConsensusOptions consensus)
    {
        const int Width = 16;
        Span<byte> bytes = stackalloc byte[3 * Width];
        BinaryPrimitives.WriteUInt128LittleEndian(bytes, ToMilliseconds(consensus.HeartbeatInterval));
        BinaryPrimitives.WriteUInt128LittleEndian(bytes[Width..], ToMilliseconds(consensus.HeartbeatJitter));
        BinaryPrimitives.WriteUInt128LittleEndian(bytes[(2 * Width)..], consensus.MaxMissedHeartbeats);
        return UniqueId.Hash(bytes);
    }

    private static ulong ToMilliseconds(TimeSpan value) => (ulong)(value.Ticks / TimeSpan.TicksPerMillisecond);
}
