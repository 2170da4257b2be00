using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>A search key (probe) that finds an entry in a priority queue's B+tree, which is ordered by priority and then by key.</summary>
/// <remarks>
/// <para>Priorities are ordered by the first eight bytes of their encoding (<c>PriorityPrefix</c>). If eight bytes are not enough,
/// <c>TieBreaker</c> decides. Keys are ordered by a 64-bit number derived from the key (<c>KeyRank</c>), and then by their bytes.</para>
/// <para>For speed, the tree first compares <c>Rank</c>, a 64-bit approximation of this whole order. It calls <c>CompareTo</c> on a tie.</para>
/// </remarks>
internal readonly struct PriorityProbe(QueueItem entry) : ITreeProbe<StoredItem>
{
    public ulong Rank => entry.Rank;

    public static int Compare(StoredItem left, StoredItem right)
    {
        var (a, b) = ((QueueItem)left, (QueueItem)right); // a queue holds only QueueItems
        var comparison = a.PriorityPrefix.CompareTo(b.PriorityPrefix);
        if (comparison == 0)
            comparison = PriorityOrdering.Compare(a.TieBreaker, b.TieBreaker);
        if (comparison == 0)
            comparison = a.KeyRank.CompareTo(b.KeyRank);
        return comparison != 0 ? comparison : a.KeyBytes.SequenceCompareTo(b.KeyBytes);
    }

    public int CompareTo(StoredItem item) => Compare(entry, item);
}

/// <summary>A tree probe for the boundary before or after all entries of one priority. It never matches an entry.</summary>
/// <param name="priorityPrefix">The first eight bytes of the priority's order-preserving encoding.</param>
/// <param name="tieBreaker">Orders priorities that have equal prefixes. Null if the prefix alone determines the order.</param>
/// <param name="isAfter">Whether the boundary is after the entries of this priority.</param>
internal readonly struct PriorityBoundaryProbe(ulong priorityPrefix, object? tieBreaker, bool isAfter) : ITreeProbe<StoredItem>
{
    // Without a tie-breaker, a rank also includes the key's rank. The boundary then uses the highest or lowest possible key.
    public ulong Rank => tieBreaker is null ? PriorityRank.Compute(priorityPrefix, BoundaryKeyRank) : priorityPrefix;

    private ulong BoundaryKeyRank => isAfter ? ulong.MaxValue : 0;

    public int CompareTo(StoredItem item)
    {
        var entry = (QueueItem)item; // a queue holds only QueueItems
        var comparison = priorityPrefix.CompareTo(entry.PriorityPrefix);
        if (comparison == 0)
            comparison = PriorityOrdering.Compare(tieBreaker, entry.TieBreaker);
        if (comparison != 0)
            return comparison;
        return isAfter ? 1 : -1;
    }
}
