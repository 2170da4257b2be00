namespace Mosaik.Mainline;

/// <summary>The result of publishing an item.</summary>
internal enum PutResult
{
    /// <summary>At least one node stored the item.</summary>
    Stored,

    /// <summary>The stored item does not have the expected sequence number.</summary>
    CasMismatch,

    /// <summary>A more recent item is already stored.</summary>
    NotMostRecent,

    /// <summary>
    /// This node is already publishing a different item under the same DHT key, and the new request specifies no expected sequence number.
    /// </summary>
    Conflict,

    /// <summary>No node accepted the item: all queries timed out or failed with an unlisted error, or no node was found.</summary>
    Timeout,

    /// <summary>The value is too long; nothing was sent.</summary>
    TooLarge,
}
