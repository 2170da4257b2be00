using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

// Estimates the table's size on the heap, for the memory quota. The estimates are not part of the replicated state.
internal sealed partial class TableCore
{
    // Measured sizes in bytes.
    private const int RowOverhead = 104; // a row's objects, plus its share of the tree nodes
    private const int IndexOverhead = 54; // an entry in a secondary index
    private const int LookupOverhead = 96; // an entry in a dictionary

    // The outbox holds the jobs that transactions have enqueued. The tree's Weight is the total size of the rows' data.
    public long HeapBytes =>
        Outbox.HeapBytes + _rows.Tree.Weight + ((long)Count * RowOverhead) + ((long)(_byExpiry.Count + _byOwner.Count) * IndexOverhead);

    public long TombstoneHeapBytes => _tombstoneBytes + ((long)_tombstonesByAge.Count * (RowOverhead + LookupOverhead));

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
                growth += write.SortKey.Length + write.Content.Length + RowOverhead;
            if (replacedRows is not null && write.Kind is WriteKind.Set or WriteKind.Remove && rows.Find(write.SortKey) is { } oldRow && replacedRows.Add(oldRow))
                growth -= oldRow.Size + RowOverhead;
        }

        return growth;
    }
}
