namespace Mosaik.Collections.Protocol;

/// <summary>
/// An entry of a priority queue: its encoded priority, key and value. It also holds the entry's ranks (64-bit sort keys) in the queue's key
/// index and priority index.
/// </summary>
internal sealed class QueueItem(ArraySegment<byte> bytes, ulong keyRank, ulong priorityPrefix, object? tieBreaker)
    : ArrayItem(bytes)
{
    public ulong KeyRank => keyRank;

    /// <summary>The first eight bytes of the priority's order-preserving encoding.</summary>
    public ulong PriorityPrefix => priorityPrefix;

    /// <summary>The entry's rank in the priority index. If the prefix is the entire priority, it is combined with the key's rank.</summary>
    public ulong Rank => tieBreaker is null ? PriorityRank.Compute(priorityPrefix, keyRank) : priorityPrefix;

    /// <summary>The full priority, encoded or decoded, which orders entries with equal prefixes. Null if the prefix alone is enough.</summary>
    public object? TieBreaker => tieBreaker;

    public override ReadOnlySpan<byte> KeyBytes => GetPart(1);
}
