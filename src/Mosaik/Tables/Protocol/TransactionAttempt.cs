using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Collects the reads and writes of one run of a transaction's function, and turns them into a <see cref="Proposal"/>. Reads see
/// <paramref name="state"/> with the <paramref name="pending"/> writes of a chain, and the attempt's own writes.
/// </summary>
/// <remarks>The methods receive the id of a table, and keys without a prefix. The fields hold keys as they are sent (<see cref="StateRouting"/>).</remarks>
internal sealed partial class TransactionAttempt(TableState state, StoreId store, int maxCommandBytes, RowOverlay? pending = null)
{
    private const int MaxRows = TableLimits.MaxTransactionRows;

    private readonly List<ReadCondition> _conditions = []; // the keys and ranges that were read, which must be unchanged at the commit
    private readonly List<RowWrite> _writes = [];

    // The row that the attempt sees for each sort key that it has read or written, after the first RemovalCount range removals. Most
    // transactions never read their own writes, so a written row stays serialized (WrittenContent) until TryGetSeenRow needs the row.
    // WriteCount is the number of writes up to the row's last write, or 0 if the row was only read.
    private readonly Dictionary<byte[], (TableItem? Row, byte[]? WrittenContent, int RemovalCount, int WriteCount)> _rowsByKey = new(EncodedKeyComparer.Instance);
    private long _readRowCount, _commandBytes;
    private long _optionalRowCount; // the part of _readRowCount that is validated only because the limit has room
    private bool _isClosed;

    public TableCheckpoint Checkpoint => state.Checkpoint;

    public TableState CommittedState => state;

    public StoreId Store => store;

    public static TableItem CreateWrittenRow(byte[] sortKey, byte[] content) =>
        TableItem.Create(new SavedRow(sortKey, content, Revision: 0, ExpiresAt: 0, Owner: 0, TableChangeKind.Set));

    public TableItem? Read(ulong table, byte[] sortKey)
    {
        ThrowIfClosed();
        var wireKey = WireKey.Prefix(table, sortKey);
        if (TryGetSeenRow(wireKey, out var item))
            return item;
        item = FindStoredRow(table, sortKey);
        AddCondition(ReadCondition.FromKey(wireKey, item?.Revision ?? 0)); // 0 requires that the row is still absent
        _rowsByKey[wireKey] = (Row: item, WrittenContent: null, RemovalCount, WriteCount: 0);
        return item;
    }

    /// <summary>Reads a row and moves its condition to the front, because a rejected transaction queues on its first outdated key.</summary>
    public TableItem? ReadHotRow(ulong table, byte[] sortKey)
    {
        var (position, row) = (_conditions.Count, Read(table, sortKey));
        if (position < _conditions.Count)
            (_conditions[0], _conditions[position]) = (_conditions[position], _conditions[0]);
        return row;
    }

    /// <summary>Returns the row whose unknown fields a write must preserve: a row that was read or written, or is in an opened range.</summary>
    public TableItem? FindOriginalRow(ulong table, KeyBound key)
    {
        ThrowIfClosed();
        if (TryGetSeenRow(WireKey.Prefix(table, key.SortKey), out var row) || _ranges is null || FindStoredRow(table, key.SortKey) is not { } storedRow)
            return row;
        (ulong Id, KeyBound Key) entry = default; // the row's entry in the index that was checked last
        for (var i = _ranges.Count - 1; i >= 0; i--)
        {
            var range = _ranges[i];
            if (range.TableId != table || range.IsUnusedWhole)
                continue;
            if (range.IsIndex && range.Id != entry.Id && state.FindIndexDefinition(range.Id) is { } index)
                entry = (range.Id, new(IndexEntry.Create(index, storedRow).KeyBytes.ToArray(), []));
            if (range.TryReadRow(range.IsIndex ? entry.Key : key))
                return storedRow;
        }

        return null;
    }

    /// <summary>Whether the attempt has set or removed a row after reading this version of the row.</summary>
    public bool HasReplaced(ulong table, TableItem row) => TryGetSeenRow(WireKey.Prefix(table, row.KeyBytes), out var seenRow) && seenRow != row;

    /// <summary>Whether a later write of the attempt has changed or removed the row of a write.</summary>
    public bool HasReplaced(RowWrite write) => !TryGetSeenRow(write.SortKey, out var row) || row is null || !row.Bytes.SequenceEqual(write.Content);

    public void AddWrite(ulong table, RowWrite write) => AddWrite(WireKey.Prefix(table, write));

    /// <summary>Adds a write that needs no further prefix, such as a job.</summary>
    public void AddWrite(RowWrite write)
    {
        ThrowIfClosed();
        TableLimits.Validate(
            store, _writes.Count + 1, MaxRows, "writes in a transaction", "Use several transactions, or remove a range with RemoveRange or RemoveStartingWith");
        TableLimits.ValidateCommandSize(store, _commandBytes + write.CountBytes(), maxCommandBytes);
        _commandBytes += write.CountBytes();
        _writes.Add(write);
        OnWrite?.Invoke();
        if (write.Kind == WriteKind.RemoveRange)
            (_removals ??= []).Add(write.Range);
        else if (write.Kind != WriteKind.Enqueue)
            _rowsByKey[write.SortKey] = (Row: null, WrittenContent: write.Kind == WriteKind.Set ? write.Content : null, RemovalCount, WriteCount);
    }

    /// <summary>
    /// Finishes the attempt and returns the read conditions and writes to commit. If the function has thrown, the writes are dropped, and
    /// only the reads are validated.
    /// </summary>
    public Proposal Close(uint conflictCount, bool hasFailed)
    {
        _isClosed = true;
        ValidatesEntireRanges &= conflictCount < MaxConflictsOfEntireRanges;
        if (_ranges is not null)
            CloseRanges(_ranges, isReadOnly: hasFailed || _writes.Count == 0);
        return new Proposal([.. _conditions], hasFailed ? [] : [.. _writes], conflictCount);
    }

    /// <summary>Returns a limit of which the closed attempt needs more than three quarters, or null.</summary>
    public (long Amount, int Limit, string Unit)? FindNearLimit()
    {
        return Check(_readRowCount - _optionalRowCount, MaxRows, "rows read")
            ?? Check(_writes.Count, MaxRows, "writes") ?? Check(_commandBytes, maxCommandBytes, "bytes");

        static (long, int, string)? Check(long amount, int limit, string unit) => 4 * amount > 3L * limit ? (amount, limit, unit) : null;
    }

    private Tree<StoredItem> GetOriginalTree(ulong id) => pending?.GetTree(id) ?? state.GetTree(id);

    private TableItem? FindStoredRow(ulong id, byte[] sortKey) => pending is null ? state.GetTree(id).Find(sortKey) : pending.Find(id, sortKey);

    private bool TryGetSeenRow(byte[] wireKey, out TableItem? row)
    {
        row = null;
        var isSeen = _rowsByKey.TryGetValue(wireKey, out var seen);
        for (var i = seen.RemovalCount; _removals is not null && i < _removals.Count; i++)
        {
            if (_removals[i].Covers(wireKey))
                return true;
        }

        if (seen.WrittenContent is { } content)
            _rowsByKey[wireKey] = seen = (CreateWrittenRow(state.RemovePrefix(wireKey), content), null, RemovalCount, seen.WriteCount);
        row = seen.Row;
        return isSeen;
    }

    private void AddCondition(ReadCondition condition)
    {
        var rows = _readRowCount + ReadCondition.GetCost(condition.Count, condition.IsCountOnly);
        var bytes = _commandBytes + condition.CountBytes();
        TableLimits.Validate(
            store, rows, MaxRows, "rows read in a transaction",
            "Read fewer rows with Take, or read a snapshot outside the transaction. Each Add and Update also reads a row, so split bulk writes into several transactions");
        TableLimits.ValidateCommandSize(store, bytes, maxCommandBytes);
        (_readRowCount, _commandBytes) = (rows, bytes);
        _conditions.Add(condition);
    }

    private void ThrowIfClosed()
    {
        if (_isClosed)
            throw new InvalidOperationException("A transaction must be used only inside the function that was passed to TransactAsync.");
    }
}
