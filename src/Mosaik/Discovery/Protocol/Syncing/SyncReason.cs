namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>The reason for scheduling a catalog sync with a peer, which determines how soon the sync starts.</summary>
internal enum SyncReason
{
    /// <summary>The peer was learned from another node. These syncs are rate limited and run in random order.</summary>
    Learned,

    /// <summary>The peer is a gossip neighbor without a catalog entry. No rate limit applies.</summary>
    Neighbor,

    /// <summary>
    /// The application asked to connect to the peer. No rate limit applies, and the sync is retried for a while even if the peer is not in
    /// the catalog.
    /// </summary>
    ExplicitDial,

    /// <summary>The peer is a configured bootstrap peer. No rate limit applies, and the sync is retried indefinitely.</summary>
    Bootstrap,
}
