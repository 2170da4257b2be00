using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>A search key that finds a queue entry by priority, then by key. The tree first compares the 64-bit sort key <c>Rank</c>.</summary>
internal readonly struct PriorityProbe(QueueItem entry) : ITreeProbe<StoredItem>
{
    public ulong Rank => entry.Rank;

    public static int Compare(StoredItem left, StoredItem right)
    {
        var (a, b) = ((QueueItem)left, (QueueItem)right); // a queue holds only QueueItems
        var order = a.PriorityPrefix.CompareTo(b.PriorityPrefix);
        if (order == 0)
            order = PriorityOrdering.Compare(a.TieBreaker, b.TieBreaker);
        if (order == 0)
            order = a.KeyRank.CompareTo(b.KeyRank);
        return order != 0 ? order : a.KeyBytes.SequenceCompareTo(b.KeyBytes);
    }

    public int CompareTo(StoredItem item) => Compare(entry, item);
}

/// <summary>A tree probe for the boundary before or after all entries of one priority. It never matches an entry.</summary>
/// <param name="priorityPrefix">The first eight bytes of the priority's order-preserving encoding.</param>
/// <param name="order">Orders priorities that have equal prefixes. Null if the prefix alone determines the order.</param>
/// <param name="isAfter">Whether the boundary is after the entries of this priority.</param>
internal readonly struct PriorityBoundaryProbe(ulong priorityPrefix, object? order, bool isAfter) : ITreeProbe<StoredItem>
{
    public ulong Rank => order is null ? PriorityRank.Compute(priorityPrefix, isAfter ? ulong.MaxValue : 0) : priorityPrefix;

    public int CompareTo(StoredItem item)
    {
        var entry = (QueueItem)item; // a queue holds only QueueItems
        var comparison = priorityPrefix.CompareTo(entry.PriorityPrefix);
        if (comparison == 0)
            comparison = PriorityOrdering.Compare(order, entry.TieBreaker);
        return comparison != 0 ? comparison : isAfter ? 1 : -1;
    }
}
