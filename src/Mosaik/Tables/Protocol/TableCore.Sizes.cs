using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

// Estimates the table's size on the heap, for the memory quota. The estimates are not part of the replicated state.
internal sealed partial class TableCore
{
    public long HeapBytes => Outbox.HeapBytes + _tracker.Totals.HeapBytes;

    public long TombstoneHeapBytes => _tracker.Totals.TombstoneHeapBytes;

    /// <summary>Whether removed rows still occupy memory.</summary>
    public bool IsReclaiming => _tracker.Totals.DetachedRows > 0;

    /// <inheritdoc cref="TableRows.Reclaim"/>
    public void Reclaim(int maxRows) => Array.Find(Tables, static table => table.IsReclaiming)?.Reclaim(maxRows);

    /// <summary>Reclaims as many rows as a few milliseconds allow.</summary>
    public void ReclaimStep()
    {
        const int SweepsPerStep = 4; // reclaiming a row is cheaper than expiring it
        const int RowsPerEntry = 8; // deleting an index entry takes as long as reclaiming this many rows
        if (Array.Find(Tables, static table => table.IsReclaiming) is { } next)
            next.Reclaim(Math.Max(1, SweepsPerStep * limits.MaxSweepRows / (1 + (RowsPerEntry * next.Indexes.Length))));
    }

    /// <summary>Whether an expiration at this time might have to skip removed rows.</summary>
    public bool MayExpireRemovedRows(long time) => IsReclaiming && Array.Exists(Tables, table => table.IsReclaiming && table.NextExpiry <= Math.Max(time, Time));

    /// <summary>
    /// Returns how many bytes a transaction would add to the table. If <paramref name="rows"/> is omitted, replaced rows are not
    /// subtracted, so the result is an upper bound.
    /// </summary>
    public static long EstimateGrowth(Proposal proposal, Tree<StoredItem> rows = default, Func<TableItem, int>? getIndexBytes = null)
    {
        long growth = 0;
        var replacedRows = rows.Count == 0 ? null : new HashSet<TableItem>(); // a row that is written twice is subtracted only once
        foreach (var write in proposal.Writes)
        {
            if (write.Kind is WriteKind.Set or WriteKind.Enqueue)
                growth += write.SortKey.Length + write.Content.Length + TableRows.RowOverhead;
            if (write.Kind == WriteKind.Set && getIndexBytes is not null)
                growth += getIndexBytes(TableItem.Create(new EncodedWrite(write), revision: 0, expiresAt: 0, owner: 0));
            if (replacedRows is not null && write.Kind is WriteKind.Set or WriteKind.Remove && rows.Find(write.SortKey) is { } oldRow && replacedRows.Add(oldRow))
                growth -= GetBytes(oldRow);
            if (replacedRows is null || write.Kind != WriteKind.RemoveRange)
                continue;
            var (start, count) = rows.LocateRange(write.Range);
            foreach (var item in rows.GetRange(start, Math.Min(count, TableLimits.MaxTransactionRows - replacedRows.Count))) // bounds the time
                growth -= item is TableItem row && replacedRows.Add(row) ? GetBytes(row) : 0;
        }

        return growth;

        long GetBytes(TableItem row) => row.Size + TableRows.RowOverhead + (getIndexBytes?.Invoke(row) ?? 0);
    }
}
