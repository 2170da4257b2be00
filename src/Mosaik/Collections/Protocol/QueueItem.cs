namespace Mosaik.Collections.Protocol;

/// <summary>An entry of a priority queue: priority, key and value, and where it is in both orders.</summary>
internal sealed class QueueItem(ArraySegment<byte> bytes, ulong keyRank, ulong priorityPrefix, object? priorityOrder)
    : ArrayItem(bytes)
{
    /// <summary>The rank of the key.</summary>
    public ulong KeyRank => keyRank;

    /// <summary>The first eight bytes of the priority's order.</summary>
    public ulong PriorityPrefix => priorityPrefix;

    /// <summary>The rank among all entries in the order of their priorities.</summary>
    public ulong Rank => priorityOrder is null ? PriorityRank.Of(priorityPrefix, keyRank) : priorityPrefix;

    /// <summary>The rest of the priority's order; null where the rank says everything.</summary>
    public object? PriorityOrder => priorityOrder;

    /// <inheritdoc/>
    public override ReadOnlySpan<byte> KeyBytes => Part(1);
}
