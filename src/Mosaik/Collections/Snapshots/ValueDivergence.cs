using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>Describes how this side's change to a single value was merged after a network partition.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class ValueDivergence<T> : CollectionDivergence
{
    internal ValueDivergence(MergeReport report, long missed, ValueCodec<T> values)
        : base(report, missed)
    {
        if (report.Conflicts is [.., var last])
            (IsContested, Old, New) = (true, StoredItems.SingleValue(last.Before, values), StoredItems.SingleValue(last.After, values));
    }

    /// <summary>Gets whether both sides changed the value.</summary>
    public bool IsContested { get; }

    /// <summary>Gets this side's value, if <see cref="IsContested"/> is true.</summary>
    public Optional<T> Old { get; }

    /// <summary>Gets the value that replaced this side's value, if <see cref="IsContested"/> is true.</summary>
    public Optional<T> New { get; }
}
