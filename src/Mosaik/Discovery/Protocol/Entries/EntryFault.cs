namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>The reason why a received peer entry is invalid.</summary>
internal enum EntryFault
{
    /// <summary>Nothing is wrong.</summary>
    None,

    /// <summary>The bytes cannot be parsed.</summary>
    Malformed,

    /// <summary>The entry is not canonically encoded. Other implementations would reject its signature.</summary>
    NotCanonical,

    /// <summary>The peer id is not a valid public key, or the signature does not verify.</summary>
    Signature,

    /// <summary>The entry exceeds the size limit.</summary>
    TooLarge,

    /// <summary>The entry belongs to a future release, and is not valid in the newest known layout.</summary>
    UnreadableVersion,
}
