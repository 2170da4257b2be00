namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>The result of trying to add or update a signed peer entry in the catalog.</summary>
internal enum UpsertResult
{
    /// <summary>The entry belongs to another network.</summary>
    DifferentNetwork,

    /// <summary>The entry has this node's id.</summary>
    Self,

    /// <summary>The timestamp is ahead by more than the tolerated clock skew.</summary>
    FromFuture,

    /// <summary>The entry is too old.</summary>
    Outdated,

    /// <summary>The entry comes from a process that is known to have left the network.</summary>
    Departed,

    /// <summary>The stored entry has the same or a newer version.</summary>
    Rejected,

    /// <summary>The encoding or signature is invalid.</summary>
    Invalid,

    /// <summary>The catalog is full, and no entry is old enough to evict.</summary>
    Full,

    /// <summary>The entry was dropped because the rate limit for signature verification was exceeded.</summary>
    Throttled,

    /// <summary>The entry was stored, and the peer had no signed entry before.</summary>
    New,

    /// <summary>The entry replaced an older version.</summary>
    Updated,
}
