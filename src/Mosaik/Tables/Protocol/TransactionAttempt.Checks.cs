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
    private OrderedDictionary<OutsideQuery, bool>? _outsideQueries; // a set of at most MaxRows queries, in the order of their first reads

    /// <summary>Whether a modification that no write contains fails the attempt. Otherwise it is only suspected.</summary>
    public bool RefusesUnsavedChanges { get; set; } = state is DatabaseState;

    /// <summary>The suspected mistakes, with one entry for each kind, or null.</summary>
    public List<TransactionMistake>? Suspicions { get; private set; }

    /// <summary>The rows that may have lost an update, or null. <see cref="Check"/> sets the property.</summary>
    public Dictionary<byte[], ValueInspector>? SuspectedRows { get; private set; }

    /// <summary>
    /// The rows of which every read returns the current version as the same object, with those objects. Only the run that tests
    /// <see cref="SuspectedRows"/> has such rows, and that run is never committed.
    /// </summary>
    public Dictionary<byte[], object?>? SharedValues { get; init; }

    public int WriteCount => _writes.Count;

    public void Suspect(TransactionMistake mistake)
    {
        if (!IsSuspected(mistake.Kind))
            (Suspicions ??= []).Add(mistake);
    }

    /// <summary>Records that the function has received a mutable value.</summary>
    public void Track(TrackedRead read) => (_values ??= new(this)).OnRead(read);

    /// <summary>Gives a row its object from <see cref="SharedValues"/>.</summary>
    public void Share(ulong table, TableItem item, IDecodedRow row, Func<object?> decode)
    {
        var wireKey = WireKey.Prefix(table, item.KeyBytes);
        if (SharedValues is { } values && values.TryGetValue(wireKey, out var value))
            row.DecodedValue = values[wireKey] = value ?? decode();
    }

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
        if (SharedValues?.ContainsKey(_writes[^1].SortKey) == true)
            SharedValues[_writes[^1].SortKey] = mutableValue;
    }

    /// <summary>Checks a row that a range is about to return, or a key that it lacks. Returns the row for the function.</summary>
    /// <param name="range">The range.</param>
    /// <param name="sortKey">The row's key.</param>
    /// <param name="row">The version that the range has.</param>
    /// <param name="expectedWrites">The number of writes that the caller expects to see. An enumeration does not follow the writes of its own loop.</param>
    /// <param name="table">The name of the table.</param>
    public TableItem? OnRowRead(RangeRead range, ReadOnlySpan<byte> sortKey, TableItem? row, int expectedWrites, StoreId table)
    {
        var write = FindLastWrite(range.TableId, sortKey);
        if (write < range.WriteCount)
        {
            if (write >= 0)
                (_lostUpdates ??= new(this)).OnReadBack(write);
            return row;
        }

        var isSet = _writes[write].Kind == WriteKind.Set;
        if (write < expectedWrites && (isSet || row is not null))
            Suspect(new(MistakeKind.StaleRange, table));
        if (!isSet)
            return row;
        (_lostUpdates ??= new(this)).OnStaleRead(write, row);
        var wireKey = _writes[write].SortKey;
        return SharedValues?.ContainsKey(wireKey) == true && TryGetSeenRow(wireKey, out var current) ? current ?? row : row;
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

    /// <summary>Records a read of a snapshot that does not belong to the attempt. The query is null unless the snapshot is a range of keys.</summary>
    public void OnOutsideRead(StoreId table, OutsideQuery? query)
    {
        if (!IsSuspected(MistakeKind.OutsideSnapshot)) // avoids an allocation for each read
            Suspect(new(MistakeKind.OutsideSnapshot, table));
        if (query is not null && (_outsideQueries ??= []).Count < MaxRows)
            _outsideQueries.TryAdd(query, true);
    }

    /// <summary>Runs the checks that need the whole function. Throws if a mistake is proven.</summary>
    public void Check()
    {
        if (SharedValues is not null)
            return;
        if (_values?.FindUnsavedChange() is { } change)
            Suspect(RefusesUnsavedChanges ? throw change.ToException() : change);
        if (_outsideQueries is not null)
            ValidateOutsideQueries(_outsideQueries.Keys);
        SuspectedRows = _lostUpdates?.FindSuspects(_values);
        if (SuspectedRows is not null)
            Suspect(new(MistakeKind.LostUpdate, SuspectedRows.First().Value.Store));
    }

    public RowWrite GetWrite(int index) => _writes[index];

    /// <summary>Returns the last version of a row that the attempt has read or written, or null.</summary>
    public TableItem? FindSeenRow(byte[] wireKey) => TryGetSeenRow(wireKey, out var row) ? row : null;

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

    // A function may use an older snapshot to choose rows, which it then reads again, changes or removes. But if it inserts into the range
    // that it has queried, as a check for a free room does, the insert relies on the query. That range is validated like a range of the attempt.
    private void ValidateOutsideQueries(IEnumerable<OutsideQuery> queries)
    {
        foreach (var (id, read, name) in queries)
        {
            var (table, rows) = (state.FindIndexDefinition(id)?.TableId ?? id, GetOriginalTree(id));
            var count = rows.LocateRange(read).Count;
            if (GetTreeWithOwnWrites(id, table).LocateRange(read).Count <= count || HasCheckedAgain(id, table, read.Revision))
                continue;
            if (read.Revision < state.Revision && count >= read.Count && !rows.Satisfies(read))
                throw new TransactionMistake(MistakeKind.OutdatedQuery, name).ToException();
            var condition = WireKey.Prefix(id, read with { Count = (uint)count, Revision = state.Revision });

            // The function has not asked for this condition, so the condition leaves most of each limit to the function's own ranges.
            if (_readRowCount + count < MaxRows / 2 && _commandBytes + condition.CountBytes() < maxCommandBytes / 2)
                AddCondition(condition);
        }

        bool HasCheckedAgain(ulong id, ulong table, ulong revision) => _ranges?.Exists(range => range.Id == id) == true
            || _conditions.Exists(condition => condition.To is null && condition.Revision > revision && state.GetId(condition.From) == table);
    }
}

/// <summary>A range of keys that was opened outside a transaction.</summary>
/// <param name="Id">The id of the table or index.</param>
/// <param name="Read">The condition that the range is unchanged.</param>
/// <param name="Table">The name of the table.</param>
internal sealed record OutsideQuery(ulong Id, ReadCondition Read, StoreId Table);
