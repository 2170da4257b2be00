using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

// The entries of a removed range are scattered over the index, so deleting them in one command would pause the group. They stay until Reclaim
// deletes them, which each replica does at its own pace. No result of a command may therefore depend on them.
internal sealed partial class SecondaryIndex
{
    private readonly TreeEditor<StoredItem> _removedRows = new(); // see StaleEntries.RemovedRows
    private StaleIndexView.Filter? _filter; // null until a state with the current removed rows is frozen
    private StaleIndexView? _view; // null unless a frozen state with removed rows has the table's current rows

    private StaleEntries Stale => new(_entries.Current, _removedRows.Current);

    /// <summary>Returns entries that are exact within a range. The view is valid until the next change.</summary>
    public Tree<StoredItem> GetEntries(ReadCondition range)
    {
        if (_removedRows.Count == 0)
            return _entries.Current;
        if (Stale.FindRemoved(range) is { } removed)
            removed.ForEach(entry => DeleteRemoved(entry.RowKey));
        else
            ReclaimAll();
        OnReclaimed();
        return _entries.Current;
    }

    /// <inheritdoc cref="GetEntries(ReadCondition)"/>
    public Tree<StoredItem> GetEntries(EncodedCondition range) => _removedRows.Count == 0 ? _entries.Current : GetEntries(range.Decode());

    /// <summary>Records consecutive rows that were cut out of the table, without visiting them.</summary>
    public void RemoveRows(Tree<StoredItem> rows)
    {
        if (table.Count == 0)
        {
            Clear();
            return;
        }

        // Rows that were removed earlier can lie between these rows, so the range is inserted in runs.
        var range = new TreeEditor<StoredItem>();
        range.Reset(rows);
        range.Reset(range.DetachRange(0, Cursor is null ? rows.Count : rows.FindPosition(Cursor)));
        while (range.Count > 0)
        {
            var position = _removedRows.FindPosition(RowProbe.FromSortKey(range[0].KeyBytes));
            var length = position < _removedRows.Count ? range.FindPosition(RowProbe.FromSortKey(_removedRows[position].KeyBytes)) : range.Count;
            _removedRows.InsertRange(position, range.DetachRange(0, length));
        }

        (_frozen, _view, _filter) = (null, null, null);
        if (AwaitsEnforcement) // the number of duplicates decides in which command the enforcement starts
            ReclaimAll();
        FollowRows();
    }

    /// <summary>Deletes the entries of up to <paramref name="maxRows"/> removed rows.</summary>
    public void Reclaim(int maxRows)
    {
        if (_removedRows.Count == 0)
            return;
        foreach (var row in _removedRows.DetachRange(0, Math.Min(maxRows, _removedRows.Count)))
            Remove((TableItem)row);
        OnReclaimed();
    }

    private void ReclaimAll()
    {
        var stale = Stale;
        if (stale.RemovedRows.Count == 0 || !stale.IsCopyFaster)
        {
            Reclaim(int.MaxValue);
            return;
        }

        // The removed entries keep the old finder, which no longer follows the table. That saves a search for each of their rows.
        var (finder, view) = (_finder is null ? null : new RowFinder(), _view);
        Clear();
        (_finder, _view) = (finder, view);
        FollowRows();
        IndexEntry? previous = null;
        stale.CopyRemaining(_entries, entry =>
        {
            if (finder is not null)
                entry.Bind(finder);
            Count(entry, 1, isDuplicate: MayCollide(entry) && previous is not null && previous.IndexKey.SequenceEqual(entry.IndexKey));
            previous = entry;
        });
        OnReclaimed();
    }

    private void DeleteRemoved(ReadOnlySpan<byte> sortKey)
    {
        if (_removedRows.Count == 0 || !_removedRows.TryFind(RowProbe.FromSortKey(sortKey), out var path, out var row) || row is not TableItem removedRow)
            return;
        _removedRows.Remove(path);
        Remove(removedRow);
    }

    private void OnReclaimed()
    {
        _frozen = null; // its size is out of date
        _view?.Follow(FreezeStale(), _removedRows.Count == 0 ? null : _filter);
        if (_removedRows.Count == 0)
            (_view, _filter) = (null, null);
        _finder?.Follow(_removedRows.Freeze());
        table.OnChanged?.Invoke();
    }

    private StaleEntries FreezeStale() => new(_entries.Freeze(), _removedRows.Freeze());
}
