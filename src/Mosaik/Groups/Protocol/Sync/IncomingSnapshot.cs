using Mosaik.Groups.Protocol.Raft.Durability;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Passes the chunks of a snapshot from a catch-up to the journal, which saves them while the transfer is still running. If the disk falls too
/// far behind, this copy is abandoned, and the journal saves the loaded state instead.
/// </summary>
/// <param name="point">The position that the snapshot covers.</param>
/// <param name="maxBacklogBytes">The maximum size of the chunks that wait for the disk.</param>
internal sealed class IncomingSnapshot(SnapshotPoint point, long maxBacklogBytes) : ISnapshotReader
{
    private readonly Queue<ReadOnlyMemory<byte>> _chunks = new();

    public SnapshotPoint Point => point;

    public long BacklogBytes { get; private set; }

    /// <summary>Whether all chunks have arrived, and the state machine has accepted them.</summary>
    public bool IsLoaded { get; set; }

    public bool IsAbandoned { get; private set; }

    /// <summary>Whether <see cref="ReadNext"/> must not be called until more chunks have arrived.</summary>
    public bool IsWaiting => _chunks.Count == 0 && !IsLoaded;

    public void Add(ReadOnlyMemory<byte> chunk)
    {
        _chunks.Enqueue(chunk);
        BacklogBytes += chunk.Length;
        if (IsAbandoned || BacklogBytes > maxBacklogBytes)
            Dispose();
    }

    public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk)
    {
        var result = _chunks.TryDequeue(out chunk) ? SnapshotReadResult.Chunk : IsAbandoned ? SnapshotReadResult.Failed : SnapshotReadResult.End;
        BacklogBytes -= chunk.Length;
        return result;
    }

    public void Dispose()
    {
        _chunks.Clear();
        (IsAbandoned, BacklogBytes) = (true, 0);
    }
}
