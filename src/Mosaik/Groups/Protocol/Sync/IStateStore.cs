namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A state machine whose snapshots can be sent to other members.</summary>
internal interface IStateStore : ISnapshotStore
{
    /// <summary>Replaces the state with a snapshot. An exception stops the group.</summary>
    void Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks);

    /// <summary>Works like <see cref="Load"/>, but an implementation can dequeue the chunks to free their memory while it loads them.</summary>
    void Consume(Queue<ReadOnlyMemory<byte>> chunks) => Load([.. chunks]);

    /// <summary>Starts to load a snapshot chunk by chunk. Returns null if the state machine needs all chunks at once.</summary>
    SnapshotLoad? BeginLoad() => null;

    void ISnapshotStore.Restore(IEnumerable<ReadOnlyMemory<byte>> chunks, LogCursor cursor) => Restore(chunks, cursor, indexKeys: []);

    void ISnapshotStore.Restore(IEnumerable<ReadOnlyMemory<byte>> chunks, LogCursor cursor, IEnumerable<ReadOnlyMemory<byte>> indexKeys)
    {
        if (BeginLoad() is not { } load)
        {
            Consume(new(chunks));
            return;
        }

        load.UseIndexKeys?.Invoke(indexKeys);
        foreach (var chunk in chunks)
            load.Add(chunk);
        load.Complete();
    }
}

/// <summary>Reads a snapshot in chunks, for another member or for the journal.</summary>
internal interface ISnapshotReader : IDisposable
{
    /// <summary>Returns the next chunk. It never throws.</summary>
    SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk);
}

/// <summary>The result of <see cref="ISnapshotReader.ReadNext"/>.</summary>
internal enum SnapshotReadResult
{
    Chunk,
    End,

    /// <summary>The state machine has failed to produce its snapshot.</summary>
    Failed,
}
