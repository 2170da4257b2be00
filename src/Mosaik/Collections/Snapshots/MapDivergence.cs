using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol.Merging;

namespace Mosaik.Collections;

/// <summary>Describes how the map changes from this node's side of a network partition were merged after the partition healed.</summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class MapDivergence<TKey, TValue> : CollectionDivergence
    where TKey : notnull
{
    internal MapDivergence(MergeReport report, long missedCount, ValueCodec<TValue> codec)
        : base(report, missedCount) => Contested = MapSnapshot<TKey, TValue>.DecodeChanges(report.Conflicts, codec);

    /// <summary>
    /// Gets the keys that both sides changed. <c>Old</c> is this side's value, and <c>New</c> is the value that
    /// replaced it.
    /// </summary>
    public IReadOnlyList<EntryChange<TKey, TValue>> Contested { get; }
}
