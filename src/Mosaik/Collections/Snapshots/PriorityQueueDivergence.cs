using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol.Merging;

namespace Mosaik.Collections;

/// <summary>
/// Describes how the priority queue changes from this node's side of a network partition were merged after the partition healed.
/// </summary>
/// <typeparam name="TPriority">The type of the priorities.</typeparam>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class PriorityQueueDivergence<TPriority, TKey, TValue> : CollectionDivergence
    where TPriority : notnull
    where TKey : notnull
{
    internal PriorityQueueDivergence(MergeReport report, long missedCount, ValueCodec<TValue> codec)
        : base(report, missedCount) => Contested = PriorityQueueSnapshot<TPriority, TKey, TValue>.DecodeChanges(report.Conflicts, codec);

    /// <summary>
    /// Gets the entries that both sides changed. <c>Old</c> is this side's entry, and <c>New</c> is the entry that
    /// replaced it.
    /// </summary>
    public IReadOnlyList<PriorityChange<TPriority, TKey, TValue>> Contested { get; }
}
