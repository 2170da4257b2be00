namespace Mosaik.Collections.Protocol;

/// <summary>
/// Packs a 64-bit priority and a key hash into one 64-bit number, the rank, which preserves the order of priorities. A priority queue
/// compares ranks first, and needs the slower comparison of whole entries only if the ranks are equal.
/// </summary>
/// <remarks>
/// Both do not fit in full, so the layout favors priorities near zero. A signed priority is encoded with an offset, which puts its zero at 2^63.
/// <code>
/// top 2 bits  encoded priority   remaining 62 bits
/// 0           near 0             exact: 40 bits of priority, 22 bits of key hash
/// 1           in between         rounded: the priority without its lowest 2 bits
/// 2           around 2^63        exact
/// 3           above              rounded
/// </code>
/// </remarks>
internal static class PriorityRank
{
    private const int KeyHashBits = 22;
    private const int PriorityBits = 62 - KeyHashBits;

    private const ulong ExactRangeSize = 1UL << PriorityBits;

    private const ulong MinExactSignedPriority = (1UL << 63) - (ExactRangeSize / 2);

    /// <summary>Computes the rank.</summary>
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
