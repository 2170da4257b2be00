namespace Mosaik.Collections.Protocol.Sync;

/// <summary>Observes snapshot transfers, for metrics and logging.</summary>
internal interface ISnapshotSyncObserver
{
    void OnSnapshotOffered();

    void OnCatchUpStarted();

    void OnChunkReceived(long bytes);

    /// <summary>Called when members have sent inconsistent chunks. The transfer then restarts from a single member.</summary>
    void OnChunkMismatch();

    void OnSnapshotInstalled(TimeSpan duration, int itemCount);
}
