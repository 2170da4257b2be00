using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Values;

namespace Mosaik.Collections;

/// <summary>What has become of the changes of a map in a part of a divided network.</summary>
/// <typeparam name="TKey">The keys.</typeparam>
/// <typeparam name="TValue">The values.</typeparam>
public sealed class MapDivergence<TKey, TValue> : CollectionDivergence
    where TKey : notnull
{
    internal MapDivergence(MergeReport report, long missed, ValueCodec<TValue> values)
        : base(report, missed) => Contested = MapSnapshot<TKey, TValue>.ChangesOf(report.Contested, values);

    /// <summary>The keys that both parts have changed: old is what this part had, new is what has taken its place.</summary>
    public IReadOnlyList<EntryChange<TKey, TValue>> Contested { get; }
}
