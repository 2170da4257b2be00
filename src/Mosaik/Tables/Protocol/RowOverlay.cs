using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>A copy-on-write view of a committed state with uncommitted writes: those of a chain, or those of one attempt.</summary>
/// <param name="state">The committed state of a standalone table or of a database.</param>
/// <param name="parent">The earlier uncommitted writes, which must not change while this overlay is in use.</param>
internal sealed class RowOverlay(TableState state, RowOverlay? parent = null)
{
    private readonly Dictionary<ulong, RowIndex> _tables = [];
    private Dictionary<ulong, (Tree<StoredItem> Rows, Tree<StoredItem> Entries)>? _indexes; // the entries, and the rows that they reflect

    public TableState CommittedState => state;

    public RowIndex Edit(ulong table)
    {
        if (!_tables.TryGetValue(table, out var rows))
            (_tables[table] = rows = RowIndex.CreateKeyIndex()).Tree.Reset(GetOriginalTree(table));
        return rows;
    }

    /// <inheritdoc cref="StateRouting.GetTree"/>
    public Tree<StoredItem> GetTree(ulong id)
    {
        if (_tables.TryGetValue(id, out var rows))
            return rows.Tree.Freeze();
        return state.FindIndexDefinition(id) is { } index && _tables.ContainsKey(index.TableId) ? UpdateEntries(index) : GetOriginalTree(id);
    }

    private Tree<StoredItem> GetOriginalTree(ulong id) => parent?.GetTree(id) ?? state.GetTree(id);

    // An index follows its rows only when it is read, so that a write alone extracts no index key.
    private Tree<StoredItem> UpdateEntries(IndexDefinition index)
    {
        if (!(_indexes ??= []).TryGetValue(index.Id, out var known))
            known = (GetOriginalTree(index.TableId), GetOriginalTree(index.Id));
        var (rows, entries) = (GetTree(index.TableId), new TreeEditor<StoredItem>());
        entries.Reset(known.Entries);
        foreach (var (before, after) in TreeDifference.EnumerateChanges(known.Rows, rows, StoredItem.CompareKeys))
        {
            if (before is TableItem oldRow && entries.TryFind(RowProbe.FromSortKey(IndexEntry.Create(index, oldRow).KeyBytes), out var path, out _))
                entries.Remove(path);
            if (after is TableItem newRow && IndexEntry.Create(index, newRow) is var entry)
                entries.Upsert(RowProbe.FromSortKey(entry.KeyBytes), entry);
        }

        return (_indexes[index.Id] = (rows, entries.Freeze())).Entries;
    }
}
