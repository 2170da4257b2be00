namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Saves and restores the snapshots of a state machine for the journal.</summary>
internal interface ISnapshotStore
{
    /// <summary>
    /// Whether the old log must stay on disk after a peer's snapshot has replaced it, because it contains writes that have not been merged
    /// yet.
    /// </summary>
    bool NeedsOldLog => false;

    /// <summary>Takes a snapshot of the current state. It is read in chunks while the state machine continues to apply commands.</summary>
    ISnapshotReader Save();

    /// <summary>Whether the current state has indexes, whose keys speed up a restore.</summary>
    bool HasIndexKeys => false;

    /// <summary>Like <see cref="Save"/>, for the index keys of the same state. Returns null if it has none.</summary>
    ISnapshotReader? SaveIndexKeys() => null;

    /// <summary>Restores a new state machine from a snapshot. An exception stops the group.</summary>
    /// <param name="chunks">The snapshot's chunks. They are read from disk again on each enumeration.</param>
    /// <param name="cursor">The last entry that the snapshot includes.</param>
    void Restore(IEnumerable<ReadOnlyMemory<byte>> chunks, LogCursor cursor);

    /// <summary>Restores a snapshot with the result of <see cref="SaveIndexKeys"/> for the same state.</summary>
    void Restore(IEnumerable<ReadOnlyMemory<byte>> chunks, LogCursor cursor, IEnumerable<ReadOnlyMemory<byte>> indexKeys) => Restore(chunks, cursor);
}
