using System.Diagnostics.CodeAnalysis;
using Mosaik.Collections.Protocol;
using Mosaik.Jobs;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>
/// One attempt of a transaction. Reads see a consistent snapshot of the table, plus the transaction's own writes. An instance is valid only
/// while the transaction's function runs, and is not thread-safe.
/// </summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class TableTransaction<TKey, TValue>
    where TKey : notnull
{
    private readonly TableState _state;
    private readonly RowCodec<TKey, TValue> _codec;
    private readonly int _maxCommandBytes;
    private readonly TableOutboxStore _outbox;
    private readonly List<ReadCondition> _conditions = []; // the keys and ranges that were read, which must be unchanged at the commit
    private readonly List<RowWrite> _writes = [];

    // The row that the transaction sees for each key that it has read or written, by sort key (the key encoded as sortable bytes). Most
    // transactions never read their own writes, so a written row stays serialized (WrittenContent) until TryGetSeenRow needs the row.
    private readonly Dictionary<byte[], (TableItem? Row, byte[]? WrittenContent)> _rowsByKey = new(EncodedKeyComparer.Instance);

    // A copy-on-write view of the table with the transaction's writes applied. Only range reads use it, so it is null until the first one.
    private RowIndex? _rangeReadView;
    private int _writesAppliedToView;
    private long _readRowCount, _commandBytes;
    private bool _isClosed;

    internal TableTransaction(TableState state, RowCodec<TKey, TValue> codec, int maxCommandBytes, TableOutboxStore outbox) =>
        (_state, _codec, _maxCommandBytes, _outbox) = (state, codec, maxCommandBytes, outbox);

    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.Find"/>
    public TableRow<TKey, TValue>? Find(TKey key) =>
        Read(_codec.EncodeSortKey(key)) is { } item ? new(item, _codec.ValueCodec, bypassesDecodeCache: true) : null; // the caller's own copy

    /// <summary>Returns whether a key has a row.</summary>
    /// <param name="key">The key.</param>
    /// <returns>True if the row exists.</returns>
    public bool ContainsKey(TKey key) => Read(_codec.EncodeSortKey(key)) is not null;

    /// <summary>Reads the value of a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, if the row exists.</param>
    /// <returns>True if the row exists.</returns>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value)
    {
        var item = Read(_codec.EncodeSortKey(key));
        value = item is null ? default : _codec.ValueCodec.Decode(item.GetPart(1), key); // part 1 of a row is its value
        return item is not null;
    }

    /// <summary>Reads a range of keys. The transaction runs again if any row in the range is added, changed or removed before it commits.</summary>
    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.Range"/>
    public TableSnapshot<TKey, TValue> Range(TKey from, TKey to) => Read((_codec.EncodeBound(from), _codec.EncodeBound(to)));

    /// <summary>Reads the keys with a prefix. The transaction runs again if any such row is added, changed or removed before it commits.</summary>
    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.StartingWith"/>
    public TableSnapshot<TKey, TValue> StartingWith<TPrefix>(TPrefix prefix) => Read(_codec.KeyEncoder.GetPrefixRange(prefix));

    /// <summary>
    /// Adds or replaces a row. If the transaction has read the row, unknown fields that another version of the application has stored in
    /// the value are preserved.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, which must not be null.</param>
    /// <param name="lifetime">When the row expires. By default it never does; <see cref="RowLifetime.Unchanged"/> keeps its time to live.</param>
    public void Set(TKey key, TValue value, RowLifetime lifetime = default)
    {
        var sortKey = _codec.EncodeSortKey(key);
        if (!TryGetSeenRow(sortKey, out var originalRow) && _rangeReadView is not null && HasRead(sortKey))
            originalRow = _state.Items.Find(sortKey); // the row was read as part of a range
        AddWrite(_codec.EncodeSet(sortKey, key, value, lifetime, originalRow));
    }

    /// <summary>Removes a row if it exists.</summary>
    /// <param name="key">The key.</param>
    public void Remove(TKey key) => AddWrite(_codec.EncodeRemoveOrTouch(WriteKind.Remove, key));

    /// <summary>
    /// Enqueues a job exactly once if the transaction commits, and never otherwise (a transactional outbox). The job reaches the queue
    /// shortly after the commit. While the queue is unavailable or full, the table keeps the job.
    /// </summary>
    /// <remarks>The first use activates feature level 3 in the table, after which older versions of Mosaik cannot open the table.</remarks>
    /// <typeparam name="T">The type of the job's payload.</typeparam>
    /// <param name="queue">A work queue that is open on the same node.</param>
    /// <param name="value">The payload, which is serialized immediately.</param>
    /// <param name="options">The options of the job, or null for none. A delay starts at the commit.</param>
    public void Enqueue<T>(WorkQueue<T> queue, T value, JobOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(queue);
        AddWrite(_outbox.CreateWrite(queue, value, options));
    }

    /// <summary>
    /// Cancels the job with an id if the transaction commits, in order with the jobs that this table's transactions enqueue. The
    /// cancellation reaches the queue shortly after the commit, even if the queue is full. A job that has started by then may still complete.
    /// </summary>
    /// <remarks>The first use activates feature level 3 in the table and in the queue, after which older versions of Mosaik cannot open them.</remarks>
    /// <typeparam name="T">The type of the job's payload.</typeparam>
    /// <param name="queue">A work queue that is open on the same node.</param>
    /// <param name="id">The job's <see cref="JobOptions.Id"/>. An unknown or finished job is ignored.</param>
    public void Cancel<T>(WorkQueue<T> queue, string id)
    {
        ArgumentNullException.ThrowIfNull(queue);
        AddWrite(_outbox.CreateCancellation(queue, id));
    }

    /// <summary>
    /// Finishes the attempt and returns the read conditions and writes to commit. If the function has thrown, the writes are dropped, and
    /// only the reads are validated.
    /// </summary>
    internal Proposal Close(uint conflictCount, bool hasFailed)
    {
        _isClosed = true;
        return new Proposal([.. _conditions], hasFailed ? [] : [.. _writes], conflictCount);
    }

    private TableItem? Read(byte[] sortKey)
    {
        ThrowIfClosed();
        if (TryGetSeenRow(sortKey, out var item))
            return item;
        item = _state.Items.Find(sortKey);
        AddCondition(ReadCondition.FromKey(sortKey, item?.Revision ?? 0)); // 0 requires that the row is still absent
        _rowsByKey[sortKey] = (Row: item, WrittenContent: null);
        return item;
    }

    private bool HasRead(byte[] sortKey) => _conditions.Exists(read => read.Covers(sortKey));

    private bool TryGetSeenRow(byte[] sortKey, out TableItem? row)
    {
        var isSeen = _rowsByKey.TryGetValue(sortKey, out var seen);
        if (seen.WrittenContent is { } content)
        {
            var writtenRow = TableItem.Create(new SavedRow(sortKey, content, Revision: 0, ExpiresAt: 0, Owner: 0, TableChangeKind.Set));
            seen = (writtenRow, null);
            _rowsByKey[sortKey] = seen;
        }

        row = seen.Row;
        return isSeen;
    }

    private TableSnapshot<TKey, TValue> Read((KeyBound From, KeyBound To) range)
    {
        ThrowIfClosed();
        // Negative enum keys are stored last, so one key range can map to several stored ranges.
        foreach (var (from, to) in SignedEnumOrder.GetStoredRanges(range.From, range.To))
        {
            var uncountedRange = new ReadCondition(from, to, Count: 0, _state.Revision);
            AddCondition(uncountedRange with { Count = (uint)_state.Items.LocateRange(uncountedRange).Count });
        }

        // Apply the transaction's new writes to the view, so that the range includes them.
        if (_rangeReadView is null)
        {
            _rangeReadView = RowIndex.CreateKeyIndex();
            _rangeReadView.Tree.Reset(_state.Items);
        }

        for (; _writesAppliedToView < _writes.Count; _writesAppliedToView++)
        {
            if (_writes[_writesAppliedToView].Kind == WriteKind.Enqueue)
                continue;
            var sortKey = _writes[_writesAppliedToView].SortKey;
            if (Read(sortKey) is { } writtenRow)
                _rangeReadView.Put(writtenRow);
            else if (_rangeReadView.Find(sortKey) is { } removedRow)
                _rangeReadView.Remove(removedRow);
        }

        var rows = _rangeReadView.Tree.Freeze();
        var start = rows.IndexOf(range.From);
        var count = Math.Max(0, rows.IndexOf(range.To) - start);
        return new TableSnapshot<TKey, TValue>(rows, (start, count), _codec, _state.Checkpoint, bypassesDecodeCache: true);
    }

    private void AddCondition(ReadCondition condition)
    {
        var rows = _readRowCount + Math.Max(1, condition.Count);
        var bytes = _commandBytes + condition.CountBytes();
        _codec.ValidateLimit(
            rows, TableLimits.MaxTransactionRows, "rows read in a transaction", "Read a smaller range, or read a snapshot outside the transaction");
        _codec.ValidateCommandSize(bytes, _maxCommandBytes);
        (_readRowCount, _commandBytes) = (rows, bytes);
        _conditions.Add(condition);
    }

    private void AddWrite(RowWrite write)
    {
        ThrowIfClosed();
        _codec.ValidateLimit(_writes.Count + 1, TableLimits.MaxTransactionRows, "writes in a transaction", "Use several transactions");
        _codec.ValidateCommandSize(_commandBytes + write.CountBytes(), _maxCommandBytes);
        _commandBytes += write.CountBytes();
        _writes.Add(write);
        if (write.Kind != WriteKind.Enqueue)
            _rowsByKey[write.SortKey] = (Row: null, WrittenContent: write.Kind == WriteKind.Set ? write.Content : null);
    }

    private void ThrowIfClosed()
    {
        if (_isClosed)
            throw new InvalidOperationException("A transaction must be used only inside the function that was passed to TransactAsync.");
    }
}
