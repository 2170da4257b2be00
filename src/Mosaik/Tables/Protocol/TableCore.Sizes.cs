using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

// Estimates the table's size on the heap, for the memory quota. The estimates are not part of the replicated state.
internal sealed partial class TableCore
{
    public long HeapBytes => Outbox.HeapBytes + Rows.HeapBytes;

    public long TombstoneHeapBytes => Rows.TombstoneHeapBytes;

    /// <summary>
    /// Returns how many bytes a transaction would add to the table. If <paramref name="rows"/> is omitted, replaced rows are not
    /// subtracted, so the result is an upper bound.
    /// </summary>
    public static long EstimateGrowth(Proposal proposal, Tree<StoredItem> rows = default)
    {
        long growth = 0;
        var replacedRows = rows.Count == 0 ? null : new HashSet<TableItem>(); // a row that is written twice is subtracted only once
        foreach (var write in proposal.Writes)
        {
            if (write.Kind is WriteKind.Set or WriteKind.Enqueue)
                growth += write.SortKey.Length + write.Content.Length + TableRows.RowOverhead;
            if (replacedRows is not null && write.Kind is WriteKind.Set or WriteKind.Remove && rows.Find(write.SortKey) is { } oldRow && replacedRows.Add(oldRow))
                growth -= oldRow.Size + TableRows.RowOverhead;
            if (replacedRows is null || write.Kind != WriteKind.RemoveRange)
                continue;
            var (start, count) = rows.LocateRange(write.Range);
            foreach (var item in rows.GetRange(start, Math.Min(count, TableLimits.MaxTransactionRows - replacedRows.Count))) // bounds the time
                growth -= item is TableItem row && replacedRows.Add(row) ? row.Size + TableRows.RowOverhead : 0;
        }

        return growth;
    }
}
