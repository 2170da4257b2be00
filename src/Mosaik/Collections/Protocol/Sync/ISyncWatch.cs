namespace Mosaik.Collections.Protocol.Sync;

/// <summary>Observes snapshot transfers, for metrics and logging.</summary>
internal interface ISyncWatch
{
    /// <summary>Another member was offered a snapshot.</summary>
    void Offered();

    /// <summary>This node has started a catch-up.</summary>
    void Began();

    /// <summary>Items have arrived.</summary>
    void Received(long bytes);

    /// <summary>Sources have sent conflicting chunks, so the fetch restarts with one source.</summary>
    void Contradicted();

    /// <summary>This node has installed the snapshot.</summary>
    void Installed(TimeSpan duration, int items);
}
