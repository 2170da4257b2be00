using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>A copy-on-write view of a committed state with uncommitted writes: those of a chain, or those of one attempt.</summary>
/// <param name="state">The committed state of a standalone table or of a database.</param>
/// <param name="parent">The earlier uncommitted writes, which must not change while this overlay is in use.</param>
internal sealed class RowOverlay(TableState state, RowOverlay? parent = null)
{
    private readonly Dictionary<ulong, EditedTable> _tables = [];
    private Dictionary<ulong, (Tree<StoredItem> Rows, Tree<StoredItem> Entries)>? _indexes; // the entries, and the rows that they reflect

    public TableState CommittedState => state;

    public TableItem? Find(ulong id, byte[] sortKey) => _tables.TryGetValue(id, out var rows) ? rows.Find(sortKey) : GetTree(id).Find(sortKey);

    /// <summary>Sets a row, or removes the key if <paramref name="row"/> is null.</summary>
    public void Write(ulong table, byte[] sortKey, TableItem? row) => Edit(table).Write(sortKey, row);

    public void RemoveRange(ulong table, ReadCondition range)
    {
        var tree = Edit(table).Flush();
        var (start, count) = tree.Current.LocateRange(range);
        tree.RemoveRange(start, count);
    }

    /// <inheritdoc cref="StateRouting.GetTree(TableState, ulong)"/>
    public Tree<StoredItem> GetTree(ulong id)
    {
        if (_tables.TryGetValue(id, out var rows))
            return rows.Flush().Freeze();
        return state.FindIndexDefinition(id) is { } index && _tables.ContainsKey(index.TableId) ? UpdateEntries(index) : GetOriginalTree(id);
    }

    private Tree<StoredItem> GetOriginalTree(ulong id) => parent?.GetTree(id) ?? state.GetTree(id);

    private EditedTable Edit(ulong table) => _tables.TryGetValue(table, out var rows) ? rows : _tables[table] = new(GetOriginalTree(table));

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

    // Each write to a tree copies a path, and only a range needs the order of the keys. The writes therefore stay in a hash table until then.
    private sealed class EditedTable
    {
        private readonly RowIndex _rows = RowIndex.CreateKeyIndex();
        private readonly Dictionary<byte[], TableItem?> _unflushedRows = new(EncodedKeyComparer.Instance);

        public EditedTable(Tree<StoredItem> originalRows) => _rows.Tree.Reset(originalRows);

        public TableItem? Find(byte[] sortKey) => _unflushedRows.TryGetValue(sortKey, out var row) ? row : _rows.Find(sortKey);

        public void Write(byte[] sortKey, TableItem? row) => _unflushedRows[sortKey] = row;

        public TreeEditor<StoredItem> Flush()
        {
            foreach (var (sortKey, row) in _unflushedRows)
            {
                if (row is not null)
                    _rows.Put(row);
                else if (_rows.Find(sortKey) is { } removedRow)
                    _rows.Remove(removedRow);
            }

            _unflushedRows.Clear();
            return _rows.Tree;
        }
    }
}
