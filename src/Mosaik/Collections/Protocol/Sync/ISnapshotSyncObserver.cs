namespace Mosaik.Collections.Protocol.Sync;

/// <summary>Observes snapshot transfers, for metrics and logging.</summary>
internal interface ISnapshotSyncObserver
{
    void OnOffered();

    void OnStarted();

    void OnReceived(long bytes);

    /// <summary>Called when members have sent inconsistent chunks. The transfer then restarts from a single member.</summary>
    void OnMismatch();

    void OnInstalled(TimeSpan duration, int items);
}
