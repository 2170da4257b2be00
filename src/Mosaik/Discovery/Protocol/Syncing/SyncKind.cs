namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>The purpose of a catalog sync, which determines its concurrency limit.</summary>
internal enum SyncKind
{
    /// <summary>An explicitly requested sync, or a sync with a bootstrap peer, an application-specified peer or a gossip neighbor.</summary>
    Priority,

    /// <summary>Keeps the local entry from expiring in a peer's catalog.</summary>
    Refresh,

    /// <summary>A sync with a peer that was learned from another node.</summary>
    Learned,

    /// <summary>Checks whether a missing peer has returned.</summary>
    Reconnect,
}
