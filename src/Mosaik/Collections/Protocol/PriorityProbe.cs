using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>Looks for an entry among those in the order of priorities; entries of one priority are ordered by key.</summary>
internal readonly struct PriorityProbe(QueueItem entry) : ITreeProbe<StoredItem>
{
    /// <inheritdoc/>
    public ulong Rank => entry.Rank;

    /// <summary>The order of two entries.</summary>
    public static int Compare(StoredItem one, StoredItem other)
    {
        var (a, b) = ((QueueItem)one, (QueueItem)other); // queues have nothing else
        var order = a.PriorityPrefix.CompareTo(b.PriorityPrefix);
        if (order == 0)
            order = PriorityForm.Compare(a.PriorityOrder, b.PriorityOrder);
        if (order == 0)
            order = a.KeyRank.CompareTo(b.KeyRank);
        return order != 0 ? order : a.KeyBytes.SequenceCompareTo(b.KeyBytes);
    }

    /// <inheritdoc/>
    public int CompareTo(StoredItem item) => Compare(entry, item);
}

/// <summary>A place between the entries of two priorities; it finds no entry, but where one would be.</summary>
/// <param name="rank">The rank of the priority.</param>
/// <param name="order">The rest of its order.</param>
/// <param name="isBehind">Whether the place is behind the entries of this priority.</param>
internal readonly struct PriorityBound(ulong rank, object? order, bool isBehind) : ITreeProbe<StoredItem>
{
    /// <inheritdoc/>
    public ulong Rank => order is null ? PriorityRank.Of(rank, isBehind ? ulong.MaxValue : 0) : rank;

    /// <inheritdoc/>
    public int CompareTo(StoredItem item)
    {
        var entry = (QueueItem)item; // queues have nothing else
        var comparison = rank.CompareTo(entry.PriorityPrefix);
        if (comparison == 0)
            comparison = PriorityForm.Compare(order, entry.PriorityOrder);
        return comparison != 0 ? comparison : isBehind ? 1 : -1;
    }
}
