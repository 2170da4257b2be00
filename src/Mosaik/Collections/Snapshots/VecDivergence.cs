using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Values;

namespace Mosaik.Collections;

/// <summary>What has become of the changes of a sequence in a part of a divided network: appended elements are merged.</summary>
/// <typeparam name="T">The elements.</typeparam>
public sealed class VecDivergence<T> : CollectionDivergence
{
    internal VecDivergence(MergeReport report, long missed, ValueCodec<T> values)
        : base(report, missed) => Contested = report.Rearranged is { } state ? new VecSnapshot<T>(state, values) : null;

    /// <summary>
    /// The sequence as this part had it, if it has also removed, inserted or swapped elements, which is undone; null if it has only appended.
    /// </summary>
    public VecSnapshot<T>? Contested { get; }
}
