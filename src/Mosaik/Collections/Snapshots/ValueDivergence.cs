using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>Describes how a value that was changed on this node's side of a network partition was merged after the partition healed.</summary>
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
