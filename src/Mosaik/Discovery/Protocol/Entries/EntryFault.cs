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

    /// <summary>The id or the signature is wrong.</summary>
    Signature,

    /// <summary>The entry exceeds the size limit.</summary>
    TooLarge,
}
