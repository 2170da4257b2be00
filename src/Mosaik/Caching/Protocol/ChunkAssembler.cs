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
        var isBroadcast = message.RecipientId == 0;
        if (!isBroadcast && message.RecipientId != localWriterId)
            return null;
        if (message.Chunk is not { Record: { Value: { } bytes } record } chunk)
        {
            if (!message.IsTransferring) // the sender has no more chunks, so a partial value can never be completed
                Discard(sender);
            return null;
        }

        if (chunk.Offset == 0 && chunk.TotalLength <= maxValueBytes)
            _partialValues[sender] = (record.Version, new byte[chunk.TotalLength], Filled: 0);

        // Take the partial value out. It is put back only if this chunk continues it and more chunks are needed.
        if (!_partialValues.Remove(sender, out var partialValue))
            return null;
        var isSameValue = partialValue.Version == record.Version && partialValue.Value.Length == chunk.TotalLength;
        if (!isSameValue || chunk.Offset != partialValue.Filled)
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
