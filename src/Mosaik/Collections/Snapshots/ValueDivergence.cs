using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>Describes how a value that was changed on this node's side of a network partition was merged after the partition healed.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class ValueDivergence<T> : CollectionDivergence
{
    internal ValueDivergence(MergeReport report, long missedCount, ValueCodec<T> codec)
        : base(report, missedCount)
    {
        if (report.Conflicts is [.., var lastConflict])
            (IsContested, Old, New) = (true, StoredItemReader.DecodeSingleValue(lastConflict.Before, codec), StoredItemReader.DecodeSingleValue(lastConflict.After, codec));
    }

    /// <summary>Gets whether both sides changed the value.</summary>
    public bool IsContested { get; }

    /// <summary>Gets this side's value, if <see cref="IsContested"/> is true.</summary>
    public Optional<T> Old { get; }

    /// <summary>Gets the value that replaced this side's value, if <see cref="IsContested"/> is true.</summary>
    public Optional<T> New { get; }
}
