using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>Who is told what a journal says, in the order in which it happened.</summary>
internal interface IJournalReader
{
    /// <summary>An entry was appended.</summary>
    /// <param name="index">Where.</param>
    /// <param name="term">Its term.</param>
    /// <param name="bytes">Its bytes, valid during the call only.</param>
    void Append(LogIndex index, Term term, ReadOnlySpan<byte> bytes);

    /// <summary>The entries from an index on were removed.</summary>
    void Truncate(LogIndex at);

    /// <summary>The log begins behind a cursor from now on: the state at it was installed, and lies in a file of its own.</summary>
    void BeginBehind(LogCursor cursor);

    /// <summary>Available: to which founding entries of the first term belong, and whether there were plain members.</summary>
    void Lineage(UniqueId? lineage, bool isMixed);

    /// <inheritdoc cref="HardState.KnownPeers"/>
    void KnownPeers(IReadOnlyList<PeerId> peers);

    /// <inheritdoc cref="HardState.Watermarks"/>
    void Watermarks(IReadOnlyList<DurableWatermark> marks);
}
