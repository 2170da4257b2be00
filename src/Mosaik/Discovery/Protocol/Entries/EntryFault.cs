namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>Why received bytes are not a signed peer entry.</summary>
internal enum EntryFault
{
    /// <summary>Nothing is wrong.</summary>
    None,

    /// <summary>The bytes cannot be parsed.</summary>
    Malformed,

    /// <summary>
    /// The structure is not in canonical form, so that other implementations would refuse the signature.
    /// </summary>
    NotCanonical,

    /// <summary>The id or the signature is wrong.</summary>
    Signature,

    /// <summary>The entry exceeds the size limit.</summary>
    TooLarge,
}
