using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

// The checks that a function gets the result of a sequential program. Each read returns its own copy of a value, and a range keeps the rows
// with which it was opened, because programs compare those with later versions. The checks find the uses in which that loses a change.
// An attempt that reads and writes each immutable row once allocates nothing for these checks.
internal sealed partial class TransactionAttempt
{
    private ValueTracker? _values;
    private LostUpdateDetector? _lostUpdates;

    /// <summary>Observes each write of the function, or is null.</summary>
    public Action? OnWrite { get; set; }

    /// <summary>The suspected mistakes, with one entry for each kind, or null.</summary>
    public List<TransactionMistake>? Suspicions { get; private set; }

    public int WriteCount => _writes.Count;

    public void Suspect(TransactionMistake mistake)
    {
        if (!IsSuspected(mistake.Kind))
            (Suspicions ??= []).Add(mistake);
    }

    /// <summary>Records that the function has received a mutable value.</summary>
    public void Track(TrackedRead read) => (_values ??= new(this)).OnRead(read);

    /// <summary>Reads a row whose value the function receives.</summary>
    public TableItem? ReadValue(ulong table, byte[] sortKey)
    {
        var row = Read(table, sortKey);
        if (_ranges is not null && row is { Revision: 0 } && FindLastWrite(table, sortKey) is >= 0 and var write)
            (_lostUpdates ??= new(this)).OnReadBack(write);
        return row;
    }

    /// <summary>Adds a write that sets a row. <paramref name="mutableValue"/> is null if the table's values are immutable.</summary>
    public void Set(ulong table, RowWrite write, object? mutableValue, byte[] encodedValue, ValueInspector inspector)
    {
        var mayLoseUpdate = mutableValue is not null || _ranges is not null;
        var replacedWrite = mayLoseUpdate ? FindLastWrite(table, write.SortKey) : -1;
        AddWrite(table, write);
        var save = new SavedValue(_writes.Count - 1, encodedValue, inspector);
        var earlierSave = mutableValue is null ? null : (_values ??= new(this)).OnSaved(mutableValue, save);
        if (replacedWrite >= 0 && _writes[replacedWrite].Kind == WriteKind.Set)
            (_lostUpdates ??= new(this)).OnOverwritten(replacedWrite, save, mutableValue, earlierSave);
    }

    /// <summary>Checks a row that a range is about to return, or a key that it lacks.</summary>
    /// <param name="range">The range.</param>
    /// <param name="sortKey">The row's key.</param>
    /// <param name="row">The version that the range has.</param>
    /// <param name="expectedWrites">The number of writes that the caller expects to see. An enumeration does not follow the writes of its own loop.</param>
    /// <param name="table">The name of the table.</param>
    public void OnRowRead(RangeRead range, ReadOnlySpan<byte> sortKey, TableItem? row, int expectedWrites, StoreId table)
    {
        var write = FindLastWrite(range.TableId, sortKey);
        if (write < range.WriteCount)
        {
            if (write >= 0)
                (_lostUpdates ??= new(this)).OnReadBack(write);
            return;
        }

        var isSet = _writes[write].Kind == WriteKind.Set;
        if (write < expectedWrites && (isSet || row is not null))
            Suspect(new(MistakeKind.StaleRange, table));
        if (isSet)
            (_lostUpdates ??= new(this)).OnStaleRead(write, row);
    }

    /// <summary>Checks that the function has not added or removed rows of a span since it opened the range.</summary>
    public void OnSpanRead(RangeRead range, RowSpan span, StoreId table)
    {
        if (_writes.Count == range.WriteCount || span.IsEmpty || IsSuspected(MistakeKind.StaleRange))
            return;
        var (rows, count) = (GetTreeWithOwnWrites(range.Id, range.TableId), 0);
        foreach (var (from, to) in range.GetStoredRanges(span))
            count += rows.LocateRange(new ReadCondition(from, to, Count: 0, Revision: 0)).Count;
        if (count != span.Count)
            Suspect(new(MistakeKind.StaleRange, table));
    }

    /// <summary>Records a read of a snapshot that does not belong to the attempt.</summary>
    public void OnOutsideRead(StoreId table)
    {
        if (!IsSuspected(MistakeKind.OutsideSnapshot)) // avoids an allocation for each read
            Suspect(new(MistakeKind.OutsideSnapshot, table));
    }

    /// <summary>Runs the checks that need the whole function.</summary>
    public void Check()
    {
        if (_values?.FindUnsavedChange() is { } change)
            throw change.ToException();
        if (_lostUpdates?.FindLostUpdate(_values) is { } lostUpdate)
            Suspect(lostUpdate);
    }

    public RowWrite GetWrite(int index) => _writes[index];

    /// <summary>Returns the entries of an index with the attempt's writes. The commit does not validate them.</summary>
    public Tree<StoredItem> PeekEntries(IndexDefinition index) => GetTreeWithOwnWrites(index.Id, index.TableId);

    public bool IsWriteTo(ulong table, ReadOnlySpan<byte> sortKey, RowWrite write) =>
        IsWriteTo(table, write) && write.SortKey.AsSpan(table == 0 ? 0 : WireKey.IdBytes).SequenceEqual(sortKey);

    /// <summary>Returns the position of the last write that sets or removes a single row, or -1.</summary>
    public int FindLastWrite(ulong table, ReadOnlySpan<byte> sortKey)
    {
        if (_writes.Count == 0)
            return -1;
        var wireKey = WireKey.Prefix(table, sortKey, stackalloc byte[128]);
        return _rowsByKey.GetAlternateLookup<ReadOnlySpan<byte>>().TryGetValue(wireKey, out var seen) ? seen.WriteCount - 1 : -1;
    }

    private bool IsSuspected(MistakeKind kind)
    {
        for (var i = 0; i < Suspicions?.Count; i++)
        {
            if (Suspicions[i].Kind == kind)
                return true;
        }

        return false;
    }
}
