namespace Mosaik.Collections.Protocol;

/// <summary>
/// Packs a priority and a key hash into one order-preserving 64-bit sort key, the rank. Priorities near zero, signed or unsigned, leave 22
/// bits for the key hash. Those bits distinguish thousands of entries with equal priority, so a search rarely has to compare the entries
/// themselves.
/// </summary>
internal static class PriorityRank
{
    private const int KeyHashBits = 22;
    private const int PriorityBits = sizeof(ulong) * 8 - KeyHashBits - 2;

    /// <summary>
    /// The size of each of the two priority ranges that have spare bits for the key hash: small unsigned values, and signed values around
    /// zero.
    /// </summary>
    private const ulong ExactRangeSize = 1UL << PriorityBits;

    private const ulong MinExactSignedPriority = (1UL << 63) - (ExactRangeSize / 2);

    /// <summary>Computes the rank. Its top two bits select one of four priority ranges; the two large ranges omit the key hash.</summary>
    /// <param name="priority">The priority's complete order-preserving encoding.</param>
    /// <param name="keyHash">The hash of the entry's key.</param>
    public static ulong Compute(ulong priority, ulong keyHash) => priority switch
    {
        < ExactRangeSize => PackExact(0, priority, keyHash),
        < MinExactSignedPriority => PackRounded(1, priority),
        < MinExactSignedPriority + ExactRangeSize => PackExact(2, priority - MinExactSignedPriority, keyHash),
        _ => PackRounded(3, priority),
    };

    private static ulong PackExact(ulong rangeIndex, ulong offset, ulong keyHash) =>
        (rangeIndex << 62) | (offset << KeyHashBits) | (keyHash >> (64 - KeyHashBits));

    private static ulong PackRounded(ulong rangeIndex, ulong priority) => (rangeIndex << 62) | (priority >> 2);
}
