using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Hides the entries of removed rows from the readers of one <see cref="IndexState"/>. The first reader deletes them from its own copy of the
/// tree, on its own thread, so that only the calls that use the index wait. The class is thread-safe.
/// </summary>
internal sealed class StaleIndexView(StaleEntries entries, StaleIndexView.Filter filter)
{
    private volatile Content _content = new(entries, filter);
    private int _invalidCount = -1; // negative until it is counted

    public Tree<StoredItem> Entries
    {
        get
        {
            var (stale, sharedFilter) = _content;
            if (sharedFilter is null)
                return stale.Entries;
            var exact = sharedFilter.Apply(stale);
            _content = new(new(exact, RemovedRows: default), Filter: null);
            return exact;
        }
    }

    /// <summary>Returns entries that are exact within a range. A small range does not need the work of <see cref="Entries"/>.</summary>
    public Tree<StoredItem> GetEntries(ReadCondition range)
    {
        var stale = _content.Stale;
        if (stale.RemovedRows.Count == 0 || stale.FindRemoved(range) is not { } removed)
            return Entries;
        var editor = new TreeEditor<StoredItem>();
        editor.Reset(stale.Entries);
        removed.ForEach(entry => Remove(editor, entry));
        return editor.Freeze();
    }

    public int CountInvalid() =>
        _invalidCount >= 0 ? _invalidCount : _invalidCount = Entries.Peek().Count(static entry => ((IndexEntry)entry).KeyKind == IndexKeyKind.Invalid);

    /// <summary>Switches to the same rows after the index has deleted more entries. An idle database publishes no later state.</summary>
    public void Follow(StaleEntries stale, Filter? sharedFilter) => _content = new(stale, sharedFilter);

    private static void Remove(TreeEditor<StoredItem> editor, StoredItem entry)
    {
        if (editor.TryFind(RowProbe.FromSortKey(entry.KeyBytes), out var path, out _))
            editor.Remove(path);
    }

    /// <summary>Serves all states between two range removals. Each result is derived from the previous one, so the readers do the work only once.</summary>
    internal sealed class Filter(IndexDefinition definition)
    {
        private readonly SharedComputation<Result> _start = new();
        private volatile Result? _latest;

        public Tree<StoredItem> Apply(StaleEntries stale)
        {
            var (previous, previousExact) = _latest ?? StartOrJoin(stale);
            var exact = new TreeEditor<StoredItem>();
            exact.Reset(previousExact);
            foreach (var change in TreeDifference.EnumerateChanges(previous.Entries, stale.Entries, StoredItem.CompareKeys))
            {
                if (change.After is IndexEntry entry && !stale.IsRemoved(entry))
                    exact.Upsert(RowProbe.FromSortKey(entry.KeyBytes), entry);
                else
                    Remove(exact, change.LatestItem);
            }

            return (_latest = new(stale, exact.Freeze())).Exact;
        }

        private Result StartOrJoin(StaleEntries stale) => _start.StartOrJoin(() => _latest = new Result(stale, Start(stale)));

        private Tree<StoredItem> Start(StaleEntries stale)
        {
            var exact = new TreeEditor<StoredItem>();
            if (stale.IsCopyFaster)
            {
                stale.CopyRemaining(exact);
                return exact.Freeze();
            }

            exact.Reset(stale.Entries);
            foreach (var row in stale.RemovedRows)
                Remove(exact, IndexEntry.Create(definition, (TableItem)row));
            return exact.Freeze();
        }

        private sealed record Result(StaleEntries Stale, Tree<StoredItem> Exact);
    }

    /// <summary>The filter is null if there are no removed rows.</summary>
    private sealed record Content(StaleEntries Stale, Filter? Filter);
}
