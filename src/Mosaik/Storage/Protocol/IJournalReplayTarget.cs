using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Storage.Protocol;

/// <summary>Receives the records of a journal during replay, in the order in which they were written.</summary>
internal interface IJournalReplayTarget
{
    /// <summary>
    /// Reports an appended entry. <paramref name="bytes"/> is the payload, <paramref name="lengthPrefixedBytes"/> is the payload with its length
    /// prefix, and <paramref name="position"/> is the offset of that prefix in the batch's body.
    /// </summary>
    void Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> lengthPrefixedBytes, int position);

    /// <summary>Reports that the entry at <paramref name="fromIndex"/> and all later entries were removed.</summary>
    void Truncate(LogIndex fromIndex);

    /// <summary>Reports that the following records continue from the snapshot file whose last entry is <paramref name="cursor"/>.</summary>
    void StartAfterSnapshot(LogCursor cursor);

    /// <summary>
    /// Reports two values used in Available mode. <paramref name="lineage"/> identifies the bootstrap that wrote the entries of term 1.
    /// <paramref name="hasHadRustPeer"/> is true if the group has ever had a member without the .NET protocol extensions, such as a Rust node.
    /// </summary>
    void SetLineage(UniqueId? lineage, bool hasHadRustPeer);

    /// <inheritdoc cref="HardState.KnownPeers"/>
    void SetKnownPeers(IReadOnlyList<PeerId> peers);

    /// <inheritdoc cref="HardState.Watermarks"/>
    void SetWatermarks(IReadOnlyList<DurableWatermark> watermarks);
}
