using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol.Merging;

namespace Mosaik.Collections;

/// <summary>
/// Describes how this side's changes to a list were merged after a network partition. Only appended elements are
/// merged.
/// </summary>
/// <typeparam name="T">The type of the elements.</typeparam>
public sealed class VecDivergence<T> : CollectionDivergence
{
    internal VecDivergence(MergeReport report, long missed, ValueCodec<T> values)
        : base(report, missed) => Contested = report.Rearranged is { } state ? new VecSnapshot<T>(state, values) : null;

    /// <summary>
    /// Gets the list as it was on this side, if this side also removed, inserted or swapped elements; those changes are
    /// discarded. It is null if this side only appended.
    /// </summary>
    public VecSnapshot<T>? Contested { get; }
}
