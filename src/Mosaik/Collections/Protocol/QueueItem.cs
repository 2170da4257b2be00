namespace Mosaik.Collections.Protocol;

/// <summary>An entry of a priority queue: its priority, key and value, with its sort keys for both indexes.</summary>
internal sealed class QueueItem(ArraySegment<byte> bytes, ulong keyRank, ulong priorityPrefix, object? tieBreaker)
    : ArrayItem(bytes)
{
    public ulong KeyRank => keyRank;

    /// <summary>The first eight bytes of the priority's order-preserving encoding.</summary>
    public ulong PriorityPrefix => priorityPrefix;

    /// <summary>The rank in the index by priority.</summary>
    public ulong Rank => tieBreaker is null ? PriorityRank.Of(priorityPrefix, keyRank) : priorityPrefix;

    /// <summary>The priority's tie-breaker, or null if the prefix alone determines the order.</summary>
    public object? TieBreaker => tieBreaker;

    /// <inheritdoc/>
    public override ReadOnlySpan<byte> KeyBytes => Part(1);
}
