using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

// Estimates the table's size on the heap, for the memory quota. The estimates are not part of the replicated state.
internal sealed partial class TableCore
{
    // The measured bytes of a row's objects with its share of the tree, of a place in another index, and of a dictionary entry.
    private const int RowOverhead = 104, IndexOverhead = 54, LookupOverhead = 96;

    public long HeapBytes => _rows.Tree.Weight + ((long)Count * RowOverhead) + ((long)(_byExpiry.Count + _byOwner.Count) * IndexOverhead);

    public long TombstoneHeapBytes => _tombstoneBytes + ((long)_tombstonesByAge.Count * (RowOverhead + LookupOverhead));

    /// <summary>Returns the bytes that a transaction would add to the given rows. Without rows, the result is an upper bound.</summary>
    public static long GrowthOf(Proposal proposal, Tree<StoredItem> rows = default)
    {
        long growth = 0;
        var replaced = rows.Count == 0 ? null : new HashSet<TableItem>();
        foreach (var write in proposal.Writes)
        {
            if (write.Kind == WriteKind.Set)
                growth += write.SortKey.Length + write.Content.Length + RowOverhead;
            if (replaced is not null && write.Kind != WriteKind.Touch && rows.Find(write.SortKey) is { } old && replaced.Add(old))
                growth -= old.Size + RowOverhead;
        }

        return growth;
    }
}
