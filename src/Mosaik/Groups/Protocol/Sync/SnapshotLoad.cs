namespace Mosaik.Groups.Protocol.Sync;

/// <summary>
/// Loads one snapshot while its chunks arrive. The state machine keeps its state until the load completes, so the caller may drop the load at
/// any time. An exception stops the group.
/// </summary>
/// <param name="Add">Loads the next chunk, which must never change.</param>
/// <param name="Complete">Replaces the state after the last chunk.</param>
internal sealed record SnapshotLoad(Action<ReadOnlyMemory<byte>> Add, Action Complete)
{
    /// <summary>Supplies the index keys that were saved with the snapshot, before its first chunk. It is null if the state machine has no indexes.</summary>
    public Action<IEnumerable<ReadOnlyMemory<byte>>>? UseIndexKeys { get; init; }

    /// <summary>Loads a whole snapshot. Chunks are dequeued as they are read, so that their memory can be freed.</summary>
    public void Consume(Queue<ReadOnlyMemory<byte>> chunks)
    {
        while (chunks.TryDequeue(out var chunk))
            Add(chunk);
        Complete();
    }
}

/// <summary>A state machine that does not need all chunks of a snapshot at once.</summary>
internal interface IIncrementalLoader
{
    SnapshotLoad BeginLoad();
}

/// <summary>A state machine that loads a snapshot faster with its sorted index keys, which the journal keeps in a disposable file.</summary>
internal interface IIndexedState
{
    bool HasIndexKeys { get; }

    /// <summary>Returns the keys of the current state in chunks. Later commands do not affect them.</summary>
    IEnumerable<ReadOnlyMemory<byte>> SaveIndexKeys();
}
