namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>The outcome of applying a correctly signed departure to the catalog.</summary>
internal enum DepartureDecision
{
    /// <summary>Its timestamp is outside the tolerated clock skew.</summary>
    Dropped,

    /// <summary>It belongs to an earlier run of the peer, or is older than the stored entry.</summary>
    Ignored,

    /// <summary>The peer has no stored entry. A tombstone is recorded.</summary>
    TombstoneOnly,

    /// <summary>The stored entry is removed and a tombstone is recorded.</summary>
    Removed,
}
