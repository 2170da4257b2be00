using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Receives the records of a journal during replay, in the order in which they were written.</summary>
internal interface IJournalReader
{
    /// <summary>An entry was appended. Its bytes are given without and with their length prefix, which is at a position in the body.</summary>
    void Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes, ReadOnlySpan<byte> encoded, int position);

    /// <summary>The entries from an index on were removed.</summary>
    void Truncate(LogIndex at);

    /// <summary>From here on, the log starts after a snapshot that ends at this cursor. The snapshot is a separate file.</summary>
    void StartAfterSnapshot(LogCursor cursor);

    /// <summary>In Available: the id of the bootstrap that wrote the entries of term 1, and whether the group has ever had a legacy peer.</summary>
    void Lineage(UniqueId? lineage, bool isMixed);

    /// <inheritdoc cref="HardState.KnownPeers"/>
    void KnownPeers(IReadOnlyList<PeerId> peers);

    /// <inheritdoc cref="HardState.Watermarks"/>
    void Watermarks(IReadOnlyList<DurableWatermark> marks);
}
