namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>The status of the catalog sync with one peer, as tracked by <see cref="SyncTable"/>.</summary>
internal enum SyncPhase
{
    /// <summary>The sync is postponed, because the peer's entry is expected to arrive through gossip.</summary>
    AwaitingGossip,

    /// <summary>The sync is waiting until the concurrency and rate limits allow it to start.</summary>
    Queued,

    /// <summary>A background sync is in progress.</summary>
    Syncing,

    /// <summary>Both catalogs were merged, or the sync was skipped.</summary>
    Synced,

    /// <summary>The last attempt has failed.</summary>
    Failed,
}
