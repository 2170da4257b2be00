using System.IO.Hashing;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Maintains the entries of an index (docs/protocol/databases.md#indexes). Exactly the rows before <see cref="Cursor"/> have entries, so a replica
/// that loads a snapshot can rebuild the same entries.
/// </summary>
internal sealed partial class SecondaryIndex(IndexDefinition definition, TableRows table)
{
    private readonly TreeEditor<StoredItem> _entries = new();
    private long _entryBytes;
    private int _invalidCount;
    private int _duplicateCount; // the entries that have the key of their predecessor; counted only until the index is enforced
    private IndexState? _frozen;
    private RowFinder? _finder; // null unless entries were loaded
    private ulong? _savedRowKeySum; // null unless saved entries await CompleteLoad

    public IndexDefinition Definition => definition;

    public TableRows Table => table;

    /// <summary>The sort key at which the build continues, or null if the index is complete.</summary>
    public byte[]? Cursor { get; set; }

    /// <summary>Whether the index is unique and refuses duplicates.</summary>
    public bool IsEnforced { get; set; }

    public bool AwaitsEnforcement => definition.IsUnique && !IsEnforced;

    /// <summary>The number of the table's rows that have entries.</summary>
    public int EntryCount => _entries.Count - _removedRows.Count;

    // Includes the entries that have yet to be built, so that the quota does not give their memory to other writes.
    public long HeapBytes => Cursor is null
        ? _entryBytes
        : _entryBytes + ((table.Count - EntryCount) * (_entries.Count == 0 ? IndexEntry.Overhead : _entryBytes / _entries.Count));

    // Freezing an incomplete tree would double the build time, because the next step would copy a leaf for nearly every entry that it adds.
    public IndexState Freeze()
    {
        FollowRows();
        if (_removedRows.Count == 0)
            (_view, _filter) = (null, null);
        else
            _view ??= new(FreezeStale(), _filter ??= new(definition));
        return _frozen ??= new(definition, EntryCount, Cursor is null, IsEnforced, _duplicateCount, HeapBytes)
        { Entries = Cursor is null && _view is null ? _entries.Freeze() : default, InvalidCount = _invalidCount, View = _view };
    }

    /// <summary>Lets loaded entries find their rows in the table's current state. The index must have followed every change of the table.</summary>
    public void FollowRows() => _finder?.Follow(_removedRows.Freeze(), table.Freeze());

    /// <summary>Returns the row that has a key in an enforced index, or null.</summary>
    public TableItem? FindHolder(ReadOnlySpan<byte> key)
    {
        for (var position = _entries.FindPosition(RowProbe.FromSortKey(key)); FindEntry(position, key) is { } entry; position++)
        {
            if (_removedRows.Count == 0 || !Stale.IsRemoved(entry))
                return entry.Row;
        }

        return null;
    }

    /// <summary>Whether the build has reached a row.</summary>
    public bool Covers(ReadOnlySpan<byte> sortKey) => !(Cursor is not null && sortKey.SequenceCompareTo(Cursor) >= 0);

    /// <summary>Fills the empty index with the entries of a snapshot's rows. <see cref="CompleteLoad"/> must follow.</summary>
    public void Load(SortedRuns runs)
    {
        var builder = new PackedEntries.Builder(_entries.CreateBuilder());
        runs.Merge(run => Invariant.Always(builder.TryAdd(run.EncodedEntry), "the merged entries ascend"));
        Load(builder);
    }

    /// <summary>Fills the empty index with saved entries, unless they are malformed or out of order. <see cref="CompleteLoad"/> must follow.</summary>
    public bool TryLoad(Queue<ReadOnlyMemory<byte>> chunks)
    {
        var builder = new PackedEntries.Builder(_entries.CreateBuilder());
        while (chunks.TryDequeue(out var chunk))
        {
            if (!builder.TryAdd(chunk.Span))
                return false;
        }

        Load(builder);
        _savedRowKeySum = builder.RowKeySum;
        return true;
    }

    /// <summary>Connects the loaded entries with the loaded rows. The index is rebuilt if saved entries belong to other rows.</summary>
    /// <param name="rowKeySum">The sum of the hashes of the rows' keys, if the index has saved entries.</param>
    public void CompleteLoad(ulong rowKeySum)
    {
        if (Cursor is null && (_entries.Count != table.Count || (_savedRowKeySum ?? rowKeySum) != rowKeySum))
        {
            Clear();
            Cursor = [];
            Build(table.Count);
        }

        Invariant.Holds(_savedRowKeySum is null || EqualsRebuild(), "an index from saved keys equals a rebuilt one");
        _savedRowKeySum = null;
        if (_entries.Count == 0)
            _finder = null;
        FollowRows();
    }

    /// <summary>Follows the change of a row. Null means that the row does not exist.</summary>
    public void Update(TableItem? oldRow, TableItem? newRow)
    {
        if ((oldRow ?? newRow) is not { } row || !Covers(row.KeyBytes))
            return;
        (_frozen, _view) = (null, null);
        if (oldRow is null)
            DeleteRemoved(row.KeyBytes);
        var hasSameKey = newRow is not null && !Add(newRow, oldRow);
        if (oldRow is not null && !hasSameKey)
            Remove(oldRow);
    }

    public void Build(int maxRows)
    {
        if (Cursor is null)
            return;
        var rows = table.Current;
        var start = rows.FindPosition(Cursor);
        foreach (var row in rows.GetRange(start, maxRows))
            Add((TableItem)row);
        Cursor = rows.Count - start > maxRows ? rows[start + maxRows].KeyBytes.ToArray() : null;
        (_frozen, _view) = (null, null);
        table.OnChanged?.Invoke();
    }

    /// <summary>Starts to refuse duplicates if there are none. A migration's copy is not checked, so its table must be complete.</summary>
    public void UpdateEnforcement()
    {
        var isEnforced = definition.IsUnique && Cursor is null && _duplicateCount == 0 && table.Access != TableAccess.Filling;
        if (isEnforced == IsEnforced)
            return;
        ReclaimAll(); // the entries of removed rows must not count as duplicates
        (IsEnforced, _frozen) = (isEnforced, null);
        table.OnChanged?.Invoke();
    }

    public void Clear()
    {
        _entries.Clear();
        _removedRows.Clear();
        (_entryBytes, _invalidCount, _duplicateCount, _frozen, _finder, _view, _filter) = (0, 0, 0, null, null, null, null);
    }

    private void Load(PackedEntries.Builder builder)
    {
        _entries.Reset(builder.Build());
        (_finder, _entryBytes, _invalidCount, _duplicateCount) = (builder.Rows, builder.HeapBytes, builder.InvalidCount, AwaitsEnforcement ? builder.DuplicateCount : 0);
    }

    // The load has checked the order. Sums of hashes need no memory, and Peek leaves the leaves packed, as they are in a release build.
    private bool EqualsRebuild()
    {
        return Sum(_entries.Current.Peek().Cast<IndexEntry>()) == Sum(table.Current.Peek().Select(row => IndexEntry.Create(definition, (TableItem)row)));

        static ulong Sum(IEnumerable<IndexEntry> entries) =>
            entries.Aggregate(0UL, static (sum, entry) => sum + XxHash3.HashToUInt64(entry.KeyBytes, seed: (entry.IndexKey.Length << 2) | (int)entry.KeyKind));
    }

    /// <summary>Returns false if the row's entry has replaced an entry with the same key.</summary>
    private bool Add(TableItem row, TableItem? oldRow = null)
    {
        var entry = IndexEntry.Create(definition, row);
        if (_entries.Upsert(RowProbe.FromSortKey(entry.KeyBytes), entry) is IndexEntry oldEntry)
        {
            oldEntry.Bind(oldRow ?? row);
            return false;
        }

        Count(entry, 1, IsDuplicate(entry));
        return true;
    }

    private void Remove(TableItem row)
    {
        var entry = IndexEntry.Create(definition, row);
        if (!_entries.TryFind(RowProbe.FromSortKey(entry.KeyBytes), out var path, out var oldEntry) || oldEntry is not IndexEntry removedEntry)
            throw new InvalidOperationException($"The index {definition.Name} lacks the entry of a row. Restart this node to rebuild the index.");
        removedEntry.Bind(row);
        Count(entry, -1, IsDuplicate(entry));
        _entries.Remove(path);
    }

    private void Count(IndexEntry entry, int sign, bool isDuplicate)
    {
        _entryBytes += sign * entry.HeapBytes;
        _invalidCount += entry.KeyKind == IndexKeyKind.Invalid ? sign : 0;
        _duplicateCount += isDuplicate ? sign : 0;
    }

    private bool MayCollide(IndexEntry entry) => AwaitsEnforcement && entry.KeyKind == IndexKeyKind.Value;

    // The entry must be in the tree.
    private bool IsDuplicate(IndexEntry entry) =>
        MayCollide(entry) && FindEntry(_entries.FindPosition(RowProbe.FromSortKey(entry.IndexKey)) + 1, entry.IndexKey) is not null;

    private IndexEntry? FindEntry(int position, ReadOnlySpan<byte> key) =>
        position < _entries.Count && _entries[position] is IndexEntry entry && entry.KeyBytes.StartsWith(key) ? entry : null;
}
