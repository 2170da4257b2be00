using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>The entries of an index that still has the entries of removed rows (docs/protocol/databases.md#indexes).</summary>
/// <param name="Entries">All entries.</param>
/// <param name="RemovedRows">The removed rows in key order. Each has an entry, and the table has no row with its key.</param>
internal sealed record StaleEntries(Tree<StoredItem> Entries, Tree<StoredItem> RemovedRows)
{
    // Removing one entry takes about as long as copying this many entries to a new tree.
    private const int CopiesPerRemoval = 8;
    private const int CopyBatchSize = 256;

    /// <summary>Whether copying the other entries is faster than deleting those of the removed rows.</summary>
    public bool IsCopyFaster => RemovedRows.Count >= Entries.Count / CopiesPerRemoval;

    public bool IsRemoved(IndexEntry entry) => RemovedRows.Find(entry.RowKey) is not null;

    /// <summary>Returns the entries of removed rows in a range, or null if the range has more entries than a transaction may read.</summary>
    public List<IndexEntry>? FindRemoved(ReadCondition range)
    {
        var (start, count) = Entries.LocateRange(range);
        if (count > TableLimits.MaxTransactionRows)
            return null;
        List<IndexEntry> removed = [];
        foreach (var item in Entries.GetRange(start, count))
        {
            if (IsRemoved((IndexEntry)item))
                removed.Add((IndexEntry)item);
        }

        return removed;
    }

    /// <summary>Appends the entries of the other rows to an empty tree.</summary>
    public void CopyRemaining(TreeEditor<StoredItem> target, Action<IndexEntry>? onCopied = null)
    {
        ReadOnlySpan<byte> first = RemovedRows[0].KeyBytes, last = RemovedRows[RemovedRows.Count - 1].KeyBytes;
        var batch = new List<IndexEntry>(CopyBatchSize);
        for (var start = 0; start < Entries.Count; start += CopyBatchSize)
        {
            // The cast touches each entry. In a loop this short, the processor overlaps the cache misses.
            batch.Clear();
            foreach (var item in Entries.GetRange(start, CopyBatchSize))
                batch.Add((IndexEntry)item);
            foreach (var entry in batch)
            {
                var rowKey = entry.RowKey;
                if (rowKey.SequenceCompareTo(first) >= 0 && rowKey.SequenceCompareTo(last) <= 0 && IsRemoved(entry))
                    continue;
                target.Add(RowProbe.FromSortKey(entry.KeyBytes).Rank, entry);
                onCopied?.Invoke(entry);
            }
        }
    }
}
