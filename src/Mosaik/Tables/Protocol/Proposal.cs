using Mosaik.Collections;
using Mosaik.Groups.Protocol;
using Mosaik.Postcard;

namespace Mosaik.Tables.Protocol;

/// <summary>A transaction in the log. Its writes are applied together if all its conditions hold.</summary>
/// <param name="Conditions">What the transaction has read.</param>
/// <param name="Writes">Its writes.</param>
/// <param name="Conflicts">The number of earlier attempts that conflicted. Transactions yield to one with more conflicts.</param>
internal sealed record Proposal(ReadCondition[] Conditions, RowWrite[] Writes, uint Conflicts = 0)
{
    /// <summary>An upper bound of the bytes that a condition or a write needs in addition to its arrays.</summary>
    public const int OverheadBytes = 24;

    public long CountRead() => Conditions.Sum(static condition => Math.Max(1L, condition.Count));

    public long CountBytes() => Conditions.Sum(static condition => condition.CountBytes()) + Writes.Sum(static write => write.CountBytes());

    public bool IsValid() =>
        CountRead() <= TableLimits.TransactionRows && Writes.Length <= TableLimits.TransactionRows && Array.TrueForAll(Writes, static write => write.IsValid());
}

/// <summary>A condition on one key, or on a range of keys.</summary>
/// <param name="From">The sort key, or the inclusive start of the range.</param>
/// <param name="To">The exclusive end of the range, or null for one key.</param>
/// <param name="Count">The number of rows in the range.</param>
/// <param name="Revision">The revision of the key's row, or 0 if it has none. In a range, no row may be newer.</param>
internal readonly record struct ReadCondition(byte[] From, byte[]? To, uint Count, ulong Revision)
{
    public static ReadCondition OfKey(byte[] sortKey, ulong revision) => new(sortKey, null, 0, revision);

    public long CountBytes() => From.Length + (To?.Length ?? 0) + Proposal.OverheadBytes;

    public bool Covers(ReadOnlySpan<byte> sortKey) =>
        To is null ? sortKey.SequenceEqual(From) : sortKey.SequenceCompareTo(From) >= 0 && sortKey.SequenceCompareTo(To) < 0;
}

/// <summary>A change of one row.</summary>
/// <param name="Kind">The operation.</param>
/// <param name="SortKey">The row.</param>
/// <param name="Content">For a set operation, the length-prefixed key and value.</param>
/// <param name="Lifetime">When the row expires.</param>
/// <param name="Milliseconds">The duration or the Unix time, if the lifetime has one.</param>
internal readonly record struct RowWrite(WriteKind Kind, byte[] SortKey, byte[] Content, LifetimeKind Lifetime = default, long Milliseconds = 0)
{
    public long CountBytes() => SortKey.Length + Content.Length + Proposal.OverheadBytes;

    public bool IsValid()
    {
        var reader = new PostcardReader(Content, PostcardForm.Canonical);
        return SortKey.Length <= TableLimits.SortKeyBytes && Milliseconds is >= 0 and <= AgreedClock.MaxTimestamp
            && (Kind != WriteKind.Set || (reader.TryReadBytes(TableLimits.KeyBytes, out _) && reader.TryReadBytes(TableLimits.ValueBytes, out _)))
            && reader.IsAtEnd;
    }
}

/// <summary>The operations on a row. The numeric values are part of the wire and storage formats.</summary>
internal enum WriteKind
{
    Set = 0,
    Remove = 1,
    Touch = 2,
}

/// <summary>The kinds of <see cref="RowLifetime"/>. The numeric values are part of the wire and storage formats.</summary>
internal enum LifetimeKind
{
    Unlimited = 0,
    Duration = 1,
    Until = 2,
    Process = 3,
    Unchanged = 4,
}
