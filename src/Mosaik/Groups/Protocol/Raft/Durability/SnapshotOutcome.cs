namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>The result of a snapshot that an operator has requested.</summary>
internal enum SnapshotOutcome
{
    Pending,
    Failed,

    /// <summary>The snapshot is durable, but older files could not be deleted. That is enough for a repair, but does not erase data.</summary>
    SavedBesideOldFiles,

    Saved,
}
