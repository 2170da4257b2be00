namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Collects the chunks of a snapshot that is being received, and joins the parts of each chunk that the sender has split.</summary>
internal sealed class ChunkAssembler
{
    private readonly List<ReadOnlyMemory<byte>> _parts = [];
    private long _partBytes;

    /// <summary>The complete chunks, in order.</summary>
    public Queue<ReadOnlyMemory<byte>> Chunks { get; } = [];

    /// <summary>Copies consecutive parts into one array.</summary>
    public static byte[] Concatenate(IReadOnlyList<ReadOnlyMemory<byte>> parts)
    {
        var bytes = GC.AllocateUninitializedArray<byte>(parts.Sum(static part => part.Length));
        var offset = 0;
        foreach (var part in parts)
        {
            part.Span.CopyTo(bytes.AsSpan(offset));
            offset += part.Length;
        }

        return bytes;
    }

    /// <summary>Adds a message. Returns false if the snapshot ends inside a chunk, or if a chunk would not fit into an array.</summary>
    public bool TryAdd(StateMessage.Chunk message)
    {
        if (message.IsEnd)
            return _parts.Count == 0;
        if (_partBytes + message.Bytes.Length > Array.MaxLength)
            return false;
        _parts.Add(message.Bytes);
        _partBytes += message.Bytes.Length;
        if (message.IsPartial)
            return message.Bytes.Length == ISnapshotable.MaxPieceBytes; // only full parts, which bounds their number
        Chunks.Enqueue(_parts is [var whole] ? whole : Concatenate(_parts));
        ClearParts();
        return true;
    }

    public void Clear()
    {
        Chunks.Clear();
        ClearParts();
    }

    private void ClearParts()
    {
        _parts.Clear();
        _partBytes = 0;
    }
}
