using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol.Merging;

namespace Mosaik.Collections;

/// <summary>
/// Describes how the list changes from this node's side of a network partition were merged after the partition healed. Only appended
/// elements are merged.
/// </summary>
/// <typeparam name="T">The type of the elements.</typeparam>
public sealed class VecDivergence<T> : CollectionDivergence
{
    internal VecDivergence(MergeReport report, long missedCount, ValueCodec<T> codec)
        : base(report, missedCount) => Contested = report.UnmergeableVecState is { } state ? new VecSnapshot<T>(state, codec) : null;

    /// <summary>
    /// Gets the list as it was on this side before the merge, or null if this side only appended elements. The merge discards removals,
    /// insertions and swaps.
    /// </summary>
    public VecSnapshot<T>? Contested { get; }
}
