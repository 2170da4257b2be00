namespace Mosaik.Collections.Protocol.Sync;

/// <summary>Observes snapshot transfers, for metrics and logging.</summary>
internal interface ISnapshotSyncObserver
{
    /// <summary>Called when this node offers a snapshot to another member.</summary>
    void OnOffered();

    /// <summary>Called when this node starts to catch up.</summary>
    void OnStarted();

    /// <summary>Called when a chunk of snapshot items arrives.</summary>
    void OnReceived(long bytes);

    /// <summary>Called when members have sent inconsistent chunks. The transfer then restarts from a single member.</summary>
    void OnMismatch();

    /// <summary>Called after this node has installed the snapshot.</summary>
    void OnInstalled(TimeSpan duration, int items);
}
