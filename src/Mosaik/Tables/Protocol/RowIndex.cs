using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>An index of table rows, ordered by a 64-bit rank (such as the expiration time) and then by key.</summary>
/// <param name="rankOf">Returns the rank of a row, or null if the row does not belong in this index.</param>
/// <param name="weigh">Returns the size of a row. It is null if the index does not track its total size.</param>
internal sealed class RowIndex(Func<TableItem, ulong?> rankOf, Func<StoredItem, int>? weigh = null)
{
    public TreeEditor<StoredItem> Tree { get; } = new(weigh);

    public int Count => Tree.Count;

    public TableItem this[int position] => (TableItem)Tree[position];

    public static RowIndex ByKey() => new(static row => RowProbe.Of(row.KeyBytes).Rank, static row => ((TableItem)row).Size);

    /// <summary>Finds a row in an index that <see cref="ByKey"/> has created.</summary>
    public TableItem? Find(byte[] sortKey) => Tree.TryFind(RowProbe.Of(sortKey), out _, out var row) ? (TableItem?)row : null;

    public TableItem? FirstOf(ulong rank) =>
        Tree.PositionOf(new RowProbe(rank, [])) is var at && at < Count && rankOf(this[at]) == rank ? this[at] : null;

    /// <summary>Adds a row, and returns the row that it replaces.</summary>
    public TableItem? Put(TableItem row)
    {
        if (rankOf(row) is not { } rank)
            return null;
        if (!Tree.TryFind(new RowProbe(rank, row.KeyBytes), out var path, out var old))
        {
            Tree.Insert(path, rank, row);
            return null;
        }

        Tree.Replace(path, rank, row);
        return (TableItem?)old;
    }

    /// <summary>Removes and returns the row with the same rank and key as <paramref name="row"/>.</summary>
    public TableItem? Remove(TableItem row)
    {
        if (rankOf(row) is not { } rank || Count == 0)
            return null;

        // Fast path: expiration removes rows from the front of the index, which needs no search.
        var (path, old) = (default(TreePath), (StoredItem?)Tree[0]);
        if (old != row && !Tree.TryFind(new RowProbe(rank, row.KeyBytes), out path, out old))
            return null;
        Tree.Remove(path);
        return (TableItem?)old;
    }
}

/// <summary>A search key for a <see cref="RowIndex"/>.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly ref struct RowProbe(ulong rank, ReadOnlySpan<byte> sortKey) : ITreeProbe<StoredItem>
{
    private readonly ReadOnlySpan<byte> _sortKey = sortKey;

    public ulong Rank => rank;

    /// <summary>Creates a probe for key order, in which the rank is the first eight bytes of the sort key.</summary>
    public static RowProbe Of(ReadOnlySpan<byte> sortKey)
    {
        if (!BinaryPrimitives.TryReadUInt64BigEndian(sortKey, out var rank))
        {
            for (var i = 0; i < sortKey.Length; i++)
                rank |= (ulong)sortKey[i] << (56 - (8 * i));
        }

        return new RowProbe(rank, sortKey);
    }

    public int CompareTo(StoredItem item) => _sortKey.SequenceCompareTo(item.KeyBytes);
}

/// <summary>Queries on a tree of rows that is sorted by key.</summary>
internal static class RowTrees
{
    public static TableItem? Find(this Tree<StoredItem> rows, byte[] sortKey) => rows.TryFind(RowProbe.Of(sortKey), out var row) ? (TableItem)row : null;

    public static int PositionOf(this Tree<StoredItem> rows, byte[] sortKey) => rows.PositionOf(RowProbe.Of(sortKey), out _);

    /// <summary>The positions of the rows that a condition covers.</summary>
    public static (int Start, int Count) Locate(this Tree<StoredItem> rows, ReadCondition condition)
    {
        var start = rows.PositionOf(RowProbe.Of(condition.From), out var isFound);
        return (start, condition.To is { } to ? Math.Max(0, rows.PositionOf(to) - start) : isFound ? 1 : 0);
    }

    /// <summary>
    /// Whether a condition holds. A range is unchanged if no row has a newer revision, which rules out insertions and updates, and the row
    /// count is the same, which rules out removals.
    /// </summary>
    public static bool Satisfies(this Tree<StoredItem> rows, ReadCondition condition)
    {
        if (condition.To is null)
            return (rows.Find(condition.From)?.Revision ?? 0) == condition.Revision;
        var (start, count) = rows.Locate(condition);
        if (count != condition.Count)
            return false;
        foreach (var row in rows.Range(start, count))
        {
            if (((TableItem)row).Revision > condition.Revision)
                return false;
        }

        return true;
    }

    /// <summary>The rows that a condition covers and whose time to live has passed.</summary>
    public static IEnumerable<TableItem> Overdue(this Tree<StoredItem> rows, ReadCondition condition, long time)
    {
        var (start, count) = rows.Locate(condition);
        foreach (var item in rows.Range(start, Math.Min(count, TableLimits.TransactionRows)))
        {
            if (item is TableItem row && row.IsOverdue(time))
                yield return row;
        }
    }
}
