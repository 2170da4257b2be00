using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Reassembles the large values of <see cref="Transfers"/>. It holds at most one value for each node. A value that lacks a chunk is discarded,
/// which costs a lookup when its key is read.
/// </summary>
/// <param name="self">This node's id as a writer.</param>
/// <param name="maxValueBytes">Larger values are ignored.</param>
internal sealed class ChunkAssembler(ulong self, int maxValueBytes)
{
    private readonly Dictionary<PeerId, (CacheVersion Version, byte[] Value, int Filled)> _partial = [];

    /// <summary>Adds the chunk of a message, if it has one.</summary>
    /// <returns>The whole record if this was its last chunk.</returns>
    public CacheRecord? Add(PeerId from, CacheMessage message)
    {
        if (message.To != 0 && message.To != self)
            return null;
        if (message.Chunk is not { Record: { Value: { } bytes } record } chunk)
        {
            if (!message.IsTransferring)
                Discard(from);
            return null;
        }

        if (chunk.Offset == 0 && chunk.Length <= maxValueBytes)
            _partial[from] = (record.Version, new byte[chunk.Length], 0);
        if (!_partial.Remove(from, out var partial) || (partial.Version, partial.Value.Length, partial.Filled) != (record.Version, chunk.Length, chunk.Offset))
            return null;
        bytes.CopyTo(partial.Value, partial.Filled);
        partial.Filled += bytes.Length;
        if (partial.Filled == chunk.Length)
            return record with { Value = partial.Value };
        _partial[from] = partial;
        return null;
    }

    /// <summary>Frees the incomplete value of a node.</summary>
    public void Discard(PeerId from) => _partial.Remove(from);
}
