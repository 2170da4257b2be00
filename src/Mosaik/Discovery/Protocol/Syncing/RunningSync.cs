using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>An outbound sync in progress, tracked by the <see cref="SyncTable"/>.</summary>
internal sealed class RunningSync(long id, PeerId peer, SyncKind kind)
{
    public long Id { get; } = id;

    public PeerId Peer { get; } = peer;

    public SyncKind Kind { get; } = kind;

    /// <summary>Whether the sync counts toward the background limit and is retried on failure.</summary>
    public bool IsBackground { get; set; }

    public bool FoundNewPeers { get; set; }

    /// <summary>Whether the snapshot has been captured for sending, so that later changes are not in it.</summary>
    public bool IsSent { get; set; }
}
