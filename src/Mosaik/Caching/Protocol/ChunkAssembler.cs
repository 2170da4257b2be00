using Mosaik.Primitives;

namespace Mosaik.Caching.Protocol;

/// <summary>
/// Reassembles large values from the chunks that <see cref="ChunkSender"/> sends. It buffers at most one value per sender. If a chunk is
/// lost, the value is discarded, and the next read of its key fetches it from the other nodes.
/// </summary>
/// <param name="localWriterId">The id of the local cache instance. Messages addressed to other ids are ignored.</param>
/// <param name="maxValueBytes">The maximum size of a value. Larger values are ignored.</param>
internal sealed class ChunkAssembler(ulong localWriterId, int maxValueBytes)
{
    private readonly Dictionary<PeerId, (CacheVersion Version, byte[] Value, int Filled)> _partialValues = [];

    /// <summary>Adds the chunk of a message, if it has one.</summary>
    /// <returns>The complete record if the message contained the last chunk; otherwise, null.</returns>
    public CacheRecord? Add(PeerId sender, CacheMessage message)
    {
        if (message.RecipientId != 0 && message.RecipientId != localWriterId)
            return null;
        if (message.Chunk is not { Record: { Value: { } bytes } record } chunk)
        {
            if (!message.IsTransferring)
                Discard(sender);
            return null;
        }

        if (chunk.Offset == 0 && chunk.TotalLength <= maxValueBytes)
            _partialValues[sender] = (record.Version, new byte[chunk.TotalLength], 0);
        if (!_partialValues.Remove(sender, out var partialValue) || (partialValue.Version, partialValue.Value.Length, partialValue.Filled) != (record.Version, chunk.TotalLength, chunk.Offset))
            return null;
        bytes.CopyTo(partialValue.Value, partialValue.Filled);
        partialValue.Filled += bytes.Length;
        if (partialValue.Filled == chunk.TotalLength)
            return record with { Value = partialValue.Value };
        _partialValues[sender] = partialValue;
        return null;
    }

    public void Discard(PeerId sender) => _partialValues.Remove(sender);
}
