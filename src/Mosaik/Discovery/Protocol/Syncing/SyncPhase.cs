namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>A peer's phase in the state machine of <see cref="SyncTable"/>. Unknown peers have no phase.</summary>
internal enum SyncPhase
{
    /// <summary>The sync is delayed, because the peer's entry should arrive by gossip.</summary>
    Expected,

    /// <summary>The sync is waiting for a free slot.</summary>
    Queued,

    /// <summary>A background sync runs.</summary>
    Syncing,

    /// <summary>Both catalogs were merged, or the sync was skipped.</summary>
    Synced,

    /// <summary>The last attempt has failed.</summary>
    Failed,
}
