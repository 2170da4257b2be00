namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>The outcome of applying a peer's correctly signed leave notification to the catalog.</summary>
internal enum DepartureDecision
{
    /// <summary>The notification is invalid: its timestamp is outside the tolerated clock skew, or it names the local node.</summary>
    Dropped,

    /// <summary>The notification is outdated: it predates the peer's last restart, or is older than the stored entry.</summary>
    Ignored,

    /// <summary>The peer has no stored entry. A tombstone is recorded.</summary>
    TombstoneOnly,

    /// <summary>The stored entry is removed and a tombstone is recorded.</summary>
    Removed,
}
