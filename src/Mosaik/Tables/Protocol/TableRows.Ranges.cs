using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

// Removes ranges of keys (docs/protocol/tables.md#ranges). A large range is detached from the tree without visiting its rows. Detached rows
// are not part of the replicated state. They remain in the heap estimate and in the indexes until they are reclaimed, which each
// replica does at its own pace. No result of a command may therefore depend on them.
internal sealed partial class TableRows
{
    private readonly Queue<TreeEditor<StoredItem>> _detachedRanges = [];
    private long _detachedCount;

    public bool IsReclaiming => _detachedCount > 0;

    /// <summary>Removes the rows of a range, including suspended rows. Returns whether there were any.</summary>
    /// <param name="range">The keys.</param>
    /// <param name="revision">The revision of the removal.</param>
    /// <param name="time">The table's time.</param>
    /// <param name="tombstoneBudget">How many more tombstones the transaction may create. A larger range advances the horizon instead.</param>
    /// <param name="onOwnedRowRemoved">Receives the owners of removed ephemeral rows.</param>
    public bool RemoveRange(ReadCondition range, ulong revision, long time, ref int tombstoneBudget, Action<ulong> onOwnedRowRemoved)
    {
        var (start, count) = Current.LocateRange(range);
        List<TableItem> rows = [];
        foreach (var (_, suspendedRows) in _suspendedRows.DetachInEachRank(range))
        {
            foreach (var row in suspendedRows)
                rows.Add((TableItem)row);
        }

        if (count + rows.Count == 0)
            return false;
        if (count + rows.Count > tombstoneBudget)
        {
            Horizon = revision;
            FrozenState = null;
            rows.ForEach(RemoveTombstone);
            Detach(start, count);
            var ownedRows = _byOwner.DetachInEachRank(range);
            OnChanged?.Invoke(); // before the callback, which reads the totals
            foreach (var (owner, _) in ownedRows)
                onOwnedRowRemoved(owner);
            return true;
        }

        foreach (var row in Current.GetRange(start, count))
            rows.Add((TableItem)row);
        tombstoneBudget -= rows.Count;
        foreach (var row in rows)
        {
            if (Store(row.ToTombstone(row.IsOverdue(time) ? TableChangeKind.Expired : TableChangeKind.Removed, revision)) is { Owner: not 0 })
                onOwnedRowRemoved(row.Owner);
        }

        return true;
    }

    /// <summary>Releases the memory of up to <paramref name="maxRows"/> detached rows.</summary>
    public void Reclaim(int maxRows)
    {
        foreach (var index in Indexes) // an index never has more removed rows than the table
            index.Reclaim(maxRows);
        while (maxRows > 0 && _detachedRanges.TryPeek(out var range))
        {
            var rows = range.DetachRange(0, Math.Min(maxRows, range.Count));
            foreach (var item in rows)
            {
                _rows.Tree.Weight -= ((TableItem)item).Size;
                _byExpiry.RemoveInstance((TableItem)item); // a newer row can have the same key and expiration time
            }

            FrozenState = null; // its size is out of date
            OnChanged?.Invoke();
            maxRows -= rows.Count;
            _detachedCount -= rows.Count;
            if (range.Count == 0)
                _detachedRanges.Dequeue();
        }
    }

    private void Detach(int start, int count)
    {
        if (count == 0)
            return;
        _ = _rows.Tree.Weight; // the weight is computed on first use, and must include the rows that Reclaim subtracts
        var range = new TreeEditor<StoredItem>();
        range.Reset(_rows.Tree.DetachRange(start, count));
        foreach (var index in Indexes)
            index.RemoveRows(range.Current);
        _detachedRanges.Enqueue(range);
        _detachedCount += count;
    }
}
