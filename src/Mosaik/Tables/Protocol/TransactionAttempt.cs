using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Collects the reads and writes of one run of a transaction's function, and turns them into a <see cref="Proposal"/>. Reads see
/// <paramref name="state"/> with the attempt's own writes.
/// </summary>
internal sealed partial class TransactionAttempt(TableState state, StoreId store, int maxCommandBytes)
{
    private const int MaxRows = TableLimits.MaxTransactionRows;

    private readonly List<ReadCondition> _conditions = []; // the keys and ranges that were read, which must be unchanged at the commit
    private readonly List<RowWrite> _writes = [];

    // The row that the attempt sees for each sort key that it has read or written, after the first RemovalCount range removals. Most
    // transactions never read their own writes, so a written row stays serialized (WrittenContent) until TryGetSeenRow needs the row.
    private readonly Dictionary<byte[], (TableItem? Row, byte[]? WrittenContent, int RemovalCount)> _rowsByKey = new(EncodedKeyComparer.Instance);
    private long _readRowCount, _commandBytes;
    private long _optionalRowCount; // the part of _readRowCount that is validated only because the limit has room
    private bool _isClosed;

    public TableCheckpoint Checkpoint => state.Checkpoint;

    public TableItem? Read(byte[] sortKey)
    {
        ThrowIfClosed();
        if (TryGetSeenRow(sortKey, out var item))
            return item;
        item = state.Items.Find(sortKey);
        AddCondition(ReadCondition.FromKey(sortKey, item?.Revision ?? 0)); // 0 requires that the row is still absent
        _rowsByKey[sortKey] = (Row: item, WrittenContent: null, RemovalCount);
        return item;
    }

    /// <summary>Returns the row whose unknown fields a write must preserve: a row that was read or written, or is in an opened range.</summary>
    public TableItem? FindOriginalRow(KeyBound key)
    {
        ThrowIfClosed();
        if (TryGetSeenRow(key.SortKey, out var row) || _ranges is null || state.Items.Find(key.SortKey) is not { } storedRow)
            return row;
        for (var i = _ranges.Count - 1; i >= 0; i--)
        {
            if (_ranges[i].TryReadRow(key))
                return storedRow;
        }

        return null;
    }

    public void AddWrite(RowWrite write)
    {
        ThrowIfClosed();
        TableLimits.Validate(
            store, _writes.Count + 1, MaxRows, "writes in a transaction", "Use several transactions, or remove a range with RemoveRange or RemoveStartingWith");
        TableLimits.ValidateCommandSize(store, _commandBytes + write.CountBytes(), maxCommandBytes);
        _commandBytes += write.CountBytes();
        _writes.Add(write);
        if (write.Kind == WriteKind.RemoveRange)
            (_removals ??= []).Add(write.Range);
        else if (write.Kind != WriteKind.Enqueue)
            _rowsByKey[write.SortKey] = (Row: null, WrittenContent: write.Kind == WriteKind.Set ? write.Content : null, RemovalCount);
    }

    /// <summary>
    /// Finishes the attempt and returns the read conditions and writes to commit. If the function has thrown, the writes are dropped, and
    /// only the reads are validated.
    /// </summary>
    public Proposal Close(uint conflictCount, bool hasFailed)
    {
        _isClosed = true;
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

    private bool TryGetSeenRow(byte[] sortKey, out TableItem? row)
    {
        row = null;
        var isSeen = _rowsByKey.TryGetValue(sortKey, out var seen);
        for (var i = seen.RemovalCount; _removals is not null && i < _removals.Count; i++)
        {
            if (_removals[i].Covers(sortKey))
                return true;
        }

        if (seen.WrittenContent is { } content)
        {
            var writtenRow = TableItem.Create(new SavedRow(sortKey, content, Revision: 0, ExpiresAt: 0, Owner: 0, TableChangeKind.Set));
            seen = (writtenRow, null, RemovalCount);
            _rowsByKey[sortKey] = seen;
        }

        row = seen.Row;
        return isSeen;
    }

    private void AddCondition(ReadCondition condition)
    {
        var rows = _readRowCount + ReadCondition.GetCost(condition.Count, condition.IsCountOnly);
        var bytes = _commandBytes + condition.CountBytes();
        TableLimits.Validate(store, rows, MaxRows, "rows read in a transaction", "Read fewer rows with Take, or read a snapshot outside the transaction");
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
