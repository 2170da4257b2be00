using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Reassembles large values from the chunks that <see cref="ChunkSender"/> sends. It buffers at most one value per sender. If a chunk is
/// lost, the value is discarded, and the next read of its key fetches it from the other nodes.
/// </summary>
/// <param name="self">The id of the local cache instance. Messages addressed to other ids are ignored.</param>
/// <param name="maxValueBytes">The maximum size of a value. Larger values are ignored.</param>
internal sealed class ChunkAssembler(ulong self, int maxValueBytes)
{
    private readonly Dictionary<PeerId, (CacheVersion Version, byte[] Value, int Filled)> _partial = [];

    /// <summary>Adds the chunk of a message, if it has one.</summary>
    /// <returns>The complete record if the message contained the last chunk; otherwise, null.</returns>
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

    public void Discard(PeerId from) => _partial.Remove(from);
}
