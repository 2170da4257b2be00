using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>An index of table rows, ordered by a 64-bit rank (such as the expiration time) and then by key.</summary>
/// <param name="getRank">Returns the rank of a row, or null if the row does not belong in this index.</param>
/// <param name="getSize">Returns the size of a row. It is null if the index does not track its total size.</param>
internal sealed class RowIndex(Func<TableItem, ulong?> getRank, Func<StoredItem, int>? getSize = null)
{
    public TreeEditor<StoredItem> Tree { get; } = new(getSize);

    public int Count => Tree.Count;

    public TableItem this[int position] => (TableItem)Tree[position];

    public static RowIndex CreateKeyIndex() => new(static row => RowProbe.FromSortKey(row.KeyBytes).Rank, static row => ((TableItem)row).Size);

    /// <summary>Finds a row in an index that <see cref="CreateKeyIndex"/> has created.</summary>
    public TableItem? Find(ReadOnlySpan<byte> sortKey) => Tree.TryFind(RowProbe.FromSortKey(sortKey), out _, out var row) ? (TableItem?)row : null;

    public TableItem? FindFirstByRank(ulong rank)
    {
        var position = Tree.FindPosition(new RowProbe(rank, sortKey: []));
        return position < Count && getRank(this[position]) == rank ? this[position] : null;
    }

    public ulong? GetRank(TableItem row) => getRank(row);

    /// <summary>Fills the empty index with the rows of a snapshot.</summary>
    public void Load(SortedRuns runs)
    {
        var builder = Tree.CreateBuilder();
        runs.Merge(run => builder.Add(run.Rank, run.Row));
        Tree.Reset(builder.Build());
    }

    /// <summary>Adds a row, and returns the row that it replaces.</summary>
    public TableItem? Put(TableItem row) => getRank(row) is { } rank ? (TableItem?)Tree.Upsert(new RowProbe(rank, row.KeyBytes), row) : null;

    /// <summary>Removes a row unless another row has replaced it.</summary>
    public void RemoveInstance(TableItem row)
    {
        if (getRank(row) is { } rank && Tree.TryFind(new RowProbe(rank, row.KeyBytes), out var path, out var existingRow) && existingRow == row)
            Tree.Remove(path);
    }

    /// <summary>Removes and returns the rows in a range of keys. The time is proportional to the number of distinct ranks.</summary>
    public List<(ulong Rank, Tree<StoredItem> Rows)> DetachInEachRank(ReadCondition range)
    {
        List<(ulong, Tree<StoredItem>)> detached = [];
        for (var end = Count; end > 0 && getRank(this[end - 1]) is { } rank; end = Tree.FindPosition(new RowProbe(rank, sortKey: [])))
        {
            var start = Tree.FindPosition(new RowProbe(rank, range.From));
            if (Tree.FindPosition(new RowProbe(rank, range.To)) - start is > 0 and var count)
                detached.Add((rank, Tree.DetachRange(start, count)));
        }

        return detached;
    }

    /// <summary>Removes and returns the row with the same rank and key as <paramref name="row"/>.</summary>
    public TableItem? Remove(TableItem row)
    {
        if (getRank(row) is not { } rank || Count == 0)
            return null;

        // Fast path: expiration removes rows from the front of the index, which needs no search.
        var path = default(TreePath); // the path to the first row
        var existingRow = (StoredItem?)Tree[0];
        if (existingRow != row && !Tree.TryFind(new RowProbe(rank, row.KeyBytes), out path, out existingRow))
            return null;
        Tree.Remove(path);
        return (TableItem?)existingRow;
    }
}

/// <summary>A search key for a <see cref="RowIndex"/>. The sort key is a row's key in an order-preserving encoding.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly ref struct RowProbe(ulong rank, ReadOnlySpan<byte> sortKey) : ITreeProbe<StoredItem>
{
    private readonly ReadOnlySpan<byte> _sortKey = sortKey;

    public ulong Rank => rank;

    /// <summary>Creates a probe for key order, in which the rank is the first eight bytes of the sort key.</summary>
    public static RowProbe FromSortKey(ReadOnlySpan<byte> sortKey)
    {
        if (!BinaryPrimitives.TryReadUInt64BigEndian(sortKey, out var rank))
        {
            // The key is shorter than eight bytes, so read it as if it were padded with zeros.
            for (var i = 0; i < sortKey.Length; i++)
                rank |= (ulong)sortKey[i] << (56 - (8 * i));
        }

        return new RowProbe(rank, sortKey);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int CompareTo(StoredItem item) => _sortKey.SequenceCompareTo(item.KeyBytes);
}

/// <summary>
/// Queries on a tree of rows that is sorted by key. A <see cref="ReadCondition"/> requires that a key range, or a single key if its
/// <c>To</c> is null, is unchanged since it was read.
/// </summary>
internal static class RowTreeExtensions
{
    /// <summary>Returns a row itself, or the row of an index entry.</summary>
    public static TableItem AsRow(this StoredItem item) => item as TableItem ?? ((IndexEntry)item).Row;

    public static TableItem? Find(this Tree<StoredItem> rows, ReadOnlySpan<byte> sortKey) =>
        rows.TryFind(RowProbe.FromSortKey(sortKey), out var row) ? row.AsRow() : null;

    /// <summary>Whether a row has the given revision. A missing row has revision 0.</summary>
    public static bool HasRevision(this Tree<StoredItem> rows, ReadOnlySpan<byte> sortKey, ulong revision) => (rows.Find(sortKey)?.Revision ?? 0) == revision;

    public static int FindPosition(this Tree<StoredItem> rows, byte[] sortKey) => rows.FindPosition(RowProbe.FromSortKey(sortKey), out _);

    /// <summary>The positions of the rows that a condition covers.</summary>
    public static (int Start, int Count) LocateRange(this Tree<StoredItem> rows, ReadCondition condition)
    {
        var start = rows.FindPosition(RowProbe.FromSortKey(condition.From), out var isFound);
        if (condition.To is { } to)
            return (start, Math.Max(0, rows.FindPosition(to) - start));
        return (start, isFound ? 1 : 0);
    }

    /// <summary>
    /// Whether a condition holds. A range is unchanged if no row has a newer revision, which rules out insertions and updates, and the row
    /// count is the same, which rules out removals.
    /// </summary>
    public static bool Satisfies(this Tree<StoredItem> rows, ReadCondition condition)
    {
        if (condition.To is null)
            return rows.HasRevision(condition.From, condition.Revision);
        var (start, count) = rows.LocateRange(condition);
        if (count != condition.Count)
            return false;
        if (condition.IsCountOnly)
            return true;
        foreach (var row in rows.GetRange(start, count))
        {
            if (row.AsRow().Revision > condition.Revision)
                return false;
        }

        return true;
    }

    /// <summary>The rows that a condition covers and whose time to live has passed at <paramref name="time"/> (Unix milliseconds).</summary>
    /// <remarks>Examines no more rows than one transaction may read.</remarks>
    public static IEnumerable<TableItem> GetOverdueRows(this Tree<StoredItem> rows, ReadCondition condition, long time)
    {
        var (start, count) = rows.LocateRange(condition);
        foreach (var item in rows.GetRange(start, Math.Min(count, TableLimits.MaxTransactionRows)))
        {
            if (item.AsRow() is var row && row.IsOverdue(time))
                yield return row;
        }
    }
}
