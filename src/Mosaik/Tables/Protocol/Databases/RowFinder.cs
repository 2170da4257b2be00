using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>A recent state of a table, in which the loaded entries of one index find their rows on first use, from any thread.</summary>
/// <remarks>
/// Before a row changes, the index gives the row to its entry, which older states of the index share. An entry without a row therefore belongs to
/// a row that has not changed since the load, and every later state has that row, either in the table or among the removed rows that still have
/// entries. The finder follows the table, so that it keeps no old row alive.
/// </remarks>
internal sealed class RowFinder
{
    private volatile TreeNode _root = TreeNode.Empty, _removedRoot = TreeNode.Empty;

    /// <summary>Switches to a frozen state. The entries of all rows that it has changed must have their rows.</summary>
    public void Follow(Tree<StoredItem> removedRows, Tree<StoredItem> rows)
    {
        Follow(removedRows); // first, so that a reader that misses a row in the table finds it here
        _root = rows.Root;
    }

    /// <summary>Releases the removed rows whose entries have been deleted, and thereby have their rows.</summary>
    public void Follow(Tree<StoredItem> removedRows) => _removedRoot = removedRows.Root;

    public TableItem? Find(ReadOnlySpan<byte> sortKey) => new Tree<StoredItem>(_root).Find(sortKey) ?? new Tree<StoredItem>(_removedRoot).Find(sortKey);
}
