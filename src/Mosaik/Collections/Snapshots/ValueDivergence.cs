using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Values;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>What has become of a single value that was written in a part of a divided network.</summary>
/// <typeparam name="T">The value.</typeparam>
public sealed class ValueDivergence<T> : CollectionDivergence
{
    internal ValueDivergence(MergeReport report, long missed, ValueCodec<T> values)
        : base(report, missed)
    {
        if (report.Contested is [.., var last])
            (IsContested, Old, New) = (true, Stored.SingleValue(last.Before, values), Stored.SingleValue(last.After, values));
    }

    /// <summary>Whether both parts have changed the value.</summary>
    public bool IsContested { get; }

    /// <summary>If so, what this part had.</summary>
    public Optional<T> Old { get; }

    /// <summary>If so, what has taken its place.</summary>
    public Optional<T> New { get; }
}
