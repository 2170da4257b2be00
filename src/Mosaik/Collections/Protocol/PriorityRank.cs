namespace Mosaik.Collections.Protocol;

/// <summary>
/// Packs a priority and a key hash into one order-preserving 64-bit sort key, the rank. Priorities near zero, signed or unsigned, leave 22
/// bits for the key hash. Those bits distinguish thousands of entries with equal priority, so a search rarely has to compare the entries
/// themselves.
/// </summary>
internal static class PriorityRank
{
    private const int KeyBits = 22;
    private const int NumberBits = sizeof(ulong) * 8 - KeyBits - 2;

    /// <summary>
    /// The size of each of the two priority ranges that have spare bits for the key hash: small unsigned values, and signed values around
    /// zero.
    /// </summary>
    private const ulong ExactRangeSize = 1UL << NumberBits;

    private const ulong LowestSigned = (1UL << 63) - (ExactRangeSize / 2);

    /// <summary>The rank of an entry.</summary>
    /// <param name="priority">The priority's complete order-preserving encoding.</param>
    /// <param name="key">The hash of the entry's key.</param>
    public static ulong Of(ulong priority, ulong key) => priority switch
    {
        < ExactRangeSize => Exact(0, priority, key),
        < LowestSigned => Rounded(1, priority),
        < LowestSigned + ExactRangeSize => Exact(2, priority - LowestSigned, key),
        _ => Rounded(3, priority),
    };

    private static ulong Exact(ulong segment, ulong number, ulong key) =>
        (segment << 62) | (number << KeyBits) | (key >> (64 - KeyBits));

    private static ulong Rounded(ulong segment, ulong priority) => (segment << 62) | (priority >> 2);
}
