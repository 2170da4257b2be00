using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>A catalog sync that this node has started and that is still in progress. Tracked by <see cref="SyncTable"/>.</summary>
internal sealed class RunningSync(long id, PeerId peer, SyncKind kind)
{
    public long Id { get; } = id;

    public PeerId Peer { get; } = peer;

    public SyncKind Kind { get; } = kind;

    /// <summary>
    /// Whether this is a background sync. Background syncs share a concurrency limit and are retried automatically on failure.
    /// </summary>
    public bool IsBackground { get; set; }

    public bool FoundNewPeers { get; set; }

    /// <summary>
    /// Whether the sync has already captured the catalog snapshot to send. Later catalog changes are not included in this sync.
    /// </summary>
    public bool HasCapturedSnapshot { get; set; }
}
