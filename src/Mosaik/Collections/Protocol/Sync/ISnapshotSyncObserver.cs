namespace Mosaik.Collections.Protocol.Sync;

/// <summary>Observes snapshot transfers, for metrics and logging.</summary>
internal interface ISnapshotSyncObserver
{
    /// <summary>Another member was offered a snapshot.</summary>
    void OnOffered();

    /// <summary>This node has started a catch-up.</summary>
    void OnStarted();

    /// <summary>Items have arrived.</summary>
    void OnReceived(long bytes);

    /// <summary>Sources have sent conflicting chunks, so the fetch restarts with one source.</summary>
    void OnMismatch();

    /// <summary>This node has installed the snapshot.</summary>
    void OnInstalled(TimeSpan duration, int items);
}
