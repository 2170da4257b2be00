using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Values;

namespace Mosaik.Collections;

/// <summary>What has become of the changes of a priority queue in a part of a divided network.</summary>
/// <typeparam name="TPriority">The priorities.</typeparam>
/// <typeparam name="TKey">The keys.</typeparam>
/// <typeparam name="TValue">The values.</typeparam>
public sealed class PriorityQueueDivergence<TPriority, TKey, TValue> : CollectionDivergence
    where TPriority : notnull
    where TKey : notnull
{
    internal PriorityQueueDivergence(MergeReport report, long missed, ValueCodec<TValue> values)
        : base(report, missed) => Contested = PriorityQueueSnapshot<TPriority, TKey, TValue>.ChangesOf(report.Contested, values);

    /// <summary>The entries that both parts have changed: old is what this part had, new is what has taken its place.</summary>
    public IReadOnlyList<PriorityChange<TPriority, TKey, TValue>> Contested { get; }
}
