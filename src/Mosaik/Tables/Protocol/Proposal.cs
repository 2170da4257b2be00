using Mosaik.Collections;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// An optimistic transaction on a table (a replicated, sorted key-value store), as it is stored in the Raft log. Its writes are applied
/// atomically if all its conditions hold. A row is identified by its sort key, which is its key in an order-preserving encoding.
/// </summary>
/// <param name="Conditions">The keys and ranges that the transaction has read, which must still be unchanged.</param>
/// <param name="Writes">The transaction's writes.</param>
/// <param name="Conflicts">
/// The number of earlier attempts that conflicted. Under contention, the transaction with more conflicts gets priority.
/// </param>
internal sealed record Proposal(ReadCondition[] Conditions, RowWrite[] Writes, uint Conflicts = 0)
{
    /// <summary>An upper bound on the encoded size of a condition or a write, excluding its byte arrays.</summary>
    public const int OverheadBytes = 24;

    /// <summary>The marker that the writer sends after the transaction.</summary>
    internal TurnMarker Marker { get; init; } // a public property would be serialized

    // These sums run several times for each transaction, so they use loops, which allocate no enumerator.
    public long CountReadRows()
    {
        long rows = 0;
        foreach (var condition in Conditions)
            rows += ReadCondition.GetCost(condition.Count, condition.IsCountOnly);
        return rows;
    }

    public long CountBytes()
    {
        long bytes = 0;
        foreach (var condition in Conditions)
            bytes += condition.CountBytes();
        foreach (var write in Writes)
            bytes += write.CountBytes();
        return bytes;
    }

    /// <summary>Whether the transaction needs a <see cref="TableCommand.BatchWithRanges"/>.</summary>
    public bool NeedsRangeLevel() =>
        Array.Exists(Writes, static write => write.Kind == WriteKind.RemoveRange) || Array.Exists(Conditions, static read => read.IsCountOnly);

    public bool HasJobs() => Array.Exists(Writes, static write => write.Kind == WriteKind.Enqueue);
}

/// <summary>The condition that a key, or a range of keys, has not changed since it was read.</summary>
/// <param name="From">The sort key, or the inclusive start of the range.</param>
/// <param name="To">The exclusive end of the range, or null for one key.</param>
/// <param name="Count">The expected number of rows in the range.</param>
/// <param name="Revision">
/// For one key, the row's expected revision, or 0 if the row must not exist. For a range, the highest revision that any row may have.
/// </param>
internal readonly record struct ReadCondition(byte[] From, byte[]? To, uint Count, ulong Revision)
{
    /// <summary>The revision of a range condition that requires only the number of rows.</summary>
    public const ulong AnyRevision = ulong.MaxValue;

    private const int CountedRowsPerReadRow = 100;

    internal bool IsCountOnly => Revision == AnyRevision && To is not null; // a public property would be serialized

    /// <summary>Returns a condition's share of the limit on rows read. A count is not free, because its rows are checked for expiration.</summary>
    public static long GetCost(uint count, bool isCountOnly) =>
        Math.Max(1, isCountOnly ? Math.Min(count, TableLimits.MaxTransactionRows) / CountedRowsPerReadRow : count);

    public static ReadCondition FromKey(byte[] sortKey, ulong revision) => new(sortKey, null, 0, revision);

    public long CountBytes() => From.Length + (To?.Length ?? 0) + Proposal.OverheadBytes;

    public bool Covers(ReadOnlySpan<byte> sortKey) =>
        To is null ? sortKey.SequenceEqual(From) : sortKey.SequenceCompareTo(From) >= 0 && sortKey.SequenceCompareTo(To) < 0;
}

/// <summary>A change of one row.</summary>
/// <param name="Kind">The operation.</param>
/// <param name="SortKey">The row's sort key.</param>
/// <param name="Content">For a set operation, the length-prefixed key and value.</param>
/// <param name="Lifetime">When the row expires.</param>
/// <param name="Milliseconds">
/// The time to live for <see cref="LifetimeKind.Duration"/>, or the Unix time for <see cref="LifetimeKind.Until"/>.
/// </param>
internal readonly record struct RowWrite(WriteKind Kind, byte[] SortKey, byte[] Content, LifetimeKind Lifetime = default, long Milliseconds = 0)
{
    /// <summary>The keys that the write affects.</summary>
    internal ReadCondition Range => new(SortKey, Kind == WriteKind.RemoveRange ? Content : [.. SortKey, 0], Count: 0, Revision: 0);

    public long CountBytes() => SortKey.Length + Content.Length + Proposal.OverheadBytes;

    public bool IsValid() => new EncodedWrite(this).IsValid();
}

/// <summary>The operations on a row. The numeric values are part of the wire and storage formats.</summary>
internal enum WriteKind
{
    Set = 0,
    Remove = 1,
    Touch = 2, // changes only the row's lifetime

    /// <summary>
    /// Adds a job to the table's outbox, from which it is forwarded to a work queue. The sort key identifies that queue, and the content is
    /// a random id followed by the job.
    /// </summary>
    Enqueue = 3,

    /// <summary>Removes the rows from the sort key, inclusive, to the sort key in the content, exclusive.</summary>
    RemoveRange = 4,
}

/// <summary>The kinds of <see cref="RowLifetime"/>. The numeric values are part of the wire and storage formats.</summary>
internal enum LifetimeKind
{
    Unlimited = 0,
    Duration = 1,
    Until = 2,
    Process = 3, // the row lives as long as the process that wrote it
    Unchanged = 4,
}
