using System.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>The rows of a table, or of a range of its keys, at one revision and in key order. A snapshot is immutable and copies no rows.</summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public class TableSnapshot<TKey, TValue> : IReadOnlyCollection<TableRow<TKey, TValue>>, ILazyRange
    where TKey : notnull
{
    // The tree is sorted by the keys' encoded bytes (SortKey). That is the key order, unless keys contain negative enum values, which are
    // encoded as unsigned and so stored last. Below, a position counts rows in stored order, and an index counts them in key order.
    // Inside an IndexSnapshot, the tree has the entries of an index instead of rows.
    private readonly Tree<StoredItem> _rows;
    private readonly RowCodec<TKey, TValue> _codec;
    private readonly RowSpan _span;
    private readonly RangeRead? _read; // null outside a transaction
    private readonly bool _isDescending;

    private TableSnapshot(Tree<StoredItem> rows, RowSpan span, RowCodec<TKey, TValue> codec, TableCheckpoint checkpoint, RangeRead? read, bool isDescending) =>
        (_rows, _span, _codec, Checkpoint, _read, _isDescending) = (rows, span, codec, checkpoint, read, isDescending);

    /// <summary>Gets the number of rows, without enumerating them.</summary>
    public int Count
    {
        get
        {
            CheckSpan(_span);
            Record(_span, isCountOnly: true);
            return _span.Count;
        }
    }

    /// <summary>Gets the revision of the table.</summary>
    public Revision Revision => new(Checkpoint.TableRevision);

    /// <summary>Gets a change feed checkpoint. Watching from this checkpoint delivers the changes made after the snapshot.</summary>
    public TableCheckpoint Checkpoint { get; }

    /// <summary>All rows or index entries, including those outside this range. Reading them is not recorded in a transaction.</summary>
    internal Tree<StoredItem> Items => _rows;

    private bool HasSignedEnums => _codec.KeyEncoder.HasSignedEnums && _rows.Count > 0 && _rows[0] is not IndexEntry;

    /// <summary>Finds the row of a key.</summary>
    /// <param name="key">The key.</param>
    /// <returns>The row, or null if there is none.</returns>
    public TableRow<TKey, TValue>? Find(TKey key)
    {
        var encodedKey = _codec.EncodeBound(key);
        var position = _rows.FindPosition(RowProbe.FromSortKey(encodedKey.SortKey), out var isFound);
        var index = encodedKey.SignedEnumOffsets.Length == 0 ? position : _rows.IndexOf(encodedKey);
        var span = _span.Intersect(isFound ? RowSpan.Row(index) : RowSpan.GapBefore(index));
        Record(span);
        if (span.Count == 0)
            return span.IsEmpty ? null : Receive(encodedKey.SortKey, row: null, expectedWrites: int.MaxValue);
        if (_read?.Attempt is not { } attempt || attempt.RemovalCount > _read.RemovalCount) // CreateRow checks the writes of single rows
            CheckSpan(span);
        return CreateRow(_rows[position], expectedWrites: int.MaxValue);
    }

    /// <summary>Returns the rows in a range of keys.</summary>
    /// <param name="from">The first key, inclusive.</param>
    /// <param name="to">The end of the range, exclusive. The range is empty unless this key is greater than <paramref name="from"/>.</param>
    /// <returns>The rows, in key order.</returns>
    public TableSnapshot<TKey, TValue> Range(TKey from, TKey to) => Between(_codec.EncodeBound(from), _codec.EncodeBound(to));

    /// <summary>Returns the rows after a key, for example the last key of the previous page.</summary>
    /// <param name="key">The key, exclusive.</param>
    /// <returns>The rows, in key order.</returns>
    public TableSnapshot<TKey, TValue> After(TKey key)
    {
        var bound = _codec.EncodeBound(key);
        return Slice(_rows.IndexOf(bound with { SortKey = [.. bound.SortKey, 0] }), int.MaxValue); // appending 0 gives the next possible key
    }

    /// <summary>Returns the rows before a key.</summary>
    /// <param name="key">The key, exclusive.</param>
    /// <returns>The rows, in key order.</returns>
    public TableSnapshot<TKey, TValue> Before(TKey key) => Slice(0, FindIndex(key));

    /// <summary>Returns the rows whose keys start with a prefix.</summary>
    /// <typeparam name="TPrefix">The type of the prefix.</typeparam>
    /// <param name="prefix">
    /// For string and byte array keys, the start of the key. For tuple and record keys, the complete value of the first field, or a tuple
    /// of the leading fields.
    /// </param>
    /// <returns>The rows, in key order.</returns>
    /// <exception cref="ArgumentException">The prefix's type does not match the key's leading fields.</exception>
    public TableSnapshot<TKey, TValue> StartingWith<TPrefix>(TPrefix prefix)
    {
        var (from, to) = _codec.KeyEncoder.GetPrefixRange(prefix);
        return Between(from, to);
    }

    /// <summary>Enumerates the rows from the last to the first, without buffering them.</summary>
    /// <returns>The rows, in descending key order.</returns>
    public IEnumerable<TableRow<TKey, TValue>> Reverse() => Create(_rows, _span, _codec, Checkpoint, _read, !_isDescending);

    /// <inheritdoc/>
    public IEnumerator<TableRow<TKey, TValue>> GetEnumerator()
    {
        CheckSpan(_span);
        var (count, hasSignedEnums, writeCount) = (_span.Count, HasSignedEnums, _read?.Attempt?.WriteCount ?? 0);
        var storedRows = new TreeRange<StoredItem>(_rows, GetIndex(0), count, _isDescending ? -1 : 1);
        for (var i = 0; storedRows.MoveNext(); i++)
        {
            if (_read is not null)
                Record(_span.Split(i + 1, _isDescending).Taken);
            yield return CreateRow(hasSignedEnums ? GetItem(i) : storedRows.Current, writeCount);
        }

        Record(_span, isCountOnly: false); // the caller has learned that no further row exists
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    void ILazyRange.MarkAsRead() => Record(_span);

    internal static TableSnapshot<TKey, TValue> Create(
        Tree<StoredItem> rows, RowSpan span, RowCodec<TKey, TValue> codec, TableCheckpoint checkpoint, RangeRead? read = null, bool isDescending = false) =>
        read is null ? new RowList(rows, span, codec, checkpoint, isDescending) : new TableSnapshot<TKey, TValue>(rows, span, codec, checkpoint, read, isDescending);

    /// <summary>Returns the first rows, or the rows after them.</summary>
    internal TableSnapshot<TKey, TValue> Split(int count, bool takesFirst) => Split(count, takesFirst, _isDescending);

    /// <summary>Returns the first or the last rows, in unchanged order.</summary>
    internal TableSnapshot<TKey, TValue> Limit(int? limit, bool fromEnd)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(limit ?? 0, nameof(limit));
        if (fromEnd && limit is null)
            throw new ArgumentException("The argument fromEnd must be used with a limit. For descending order, call Reverse on the result.", nameof(fromEnd));
        if (limit is not { } count)
            return this;
        _read?.IsOpenEnded = true; // the caller has just opened the range, and keeps only the page
        return Split(count, takesFirst: true, fromEnd);
    }

    /// <summary>Returns the index entries from one encoded key, inclusive, to another, exclusive.</summary>
    internal TableSnapshot<TKey, TValue> Between(byte[] from, byte[] to) => Between(new KeyBound(from, []), new KeyBound(to, []));

    private TableSnapshot<TKey, TValue> Between(KeyBound from, KeyBound to)
    {
        if (_read is not null && _span == _read.Span)
        {
            lock (_read.SyncRoot)
            {
                if (_read.Narrow(from, to) is { } read)
                    return Create(_rows, read.Span, _codec, Checkpoint, read, _isDescending);
            }
        }

        return Slice(_rows.IndexOf(from), _rows.IndexOf(to));
    }

    private TableSnapshot<TKey, TValue> Split(int count, bool takesFirst, bool fromEnd)
    {
        const int MaxPageRows = 100; // a page is always validated, so that the caller can read it after the commit
        var (taken, remaining) = _span.Split(count, fromEnd);
        if (_read is not null)
            CheckSpan(taken);
        Record(taken, isCountOnly: !takesFirst || count > MaxPageRows);
        return WithSpan(takesFirst ? taken : remaining);
    }

    // A running transaction must learn if the rows come from outside the transaction, or lack rows that it has added or removed.
    private void CheckSpan(RowSpan span)
    {
        if (_read?.Attempt is { } attempt)
        {
            lock (_read.SyncRoot)
                attempt.OnSpanRead(_read, span, _codec.ValueCodec.Store);
        }
        else
        {
            CheckOutsideRead();
        }
    }

    private void CheckOutsideRead() => RunningFunction.FindAttempt(_codec.Replica)?.OnOutsideRead(_codec.ValueCodec.Store);

    private void Record(RowSpan span, bool isCountOnly = false)
    {
        if (_read is null)
            return;
        lock (_read.SyncRoot) // a snapshot is thread-safe
        {
            if (isCountOnly)
                _read.OnCounted(span);
            else
                _read.OnRead(span);
        }
    }

    private int FindIndex(TKey key) => _rows.IndexOf(_codec.EncodeBound(key));

    private int GetIndex(int offset) => _isDescending ? _span.End - 1 - offset : _span.Start + offset;

    private StoredItem GetItem(int offset) => HasSignedEnums ? _rows.GetRowByIndex(GetIndex(offset), _codec.KeyEncoder) : _rows[GetIndex(offset)];

    private TableRow<TKey, TValue> GetRow(int offset) => CreateRow(GetItem(offset), expectedWrites: 0);

    // A transaction's rows decode their own copies, so that the function may modify them.
    private TableRow<TKey, TValue> CreateRow(StoredItem item, int expectedWrites) => _read?.Attempt is null
        ? new(item.AsRow(), _codec.ValueCodec, bypassesDecodeCache: _read is not null)
        : Receive(item.AsRow().KeyBytes, item.AsRow(), expectedWrites)!; // an existing row is never replaced by null

    // Passes a row, or the absence of a key, through the checks of the running transaction.
    private TableRow<TKey, TValue>? Receive(ReadOnlySpan<byte> sortKey, TableItem? row, int expectedWrites)
    {
        if (_read?.Attempt is not { } attempt)
        {
            CheckOutsideRead();
            return row is null ? null : new(row, _codec.ValueCodec, bypassesDecodeCache: true);
        }

        lock (_read.SyncRoot)
        {
            attempt.OnRowRead(_read, sortKey, row, expectedWrites, _codec.ValueCodec.Store);
            return row is null ? null : new RowOperations<TKey, TValue>(attempt, _codec, _read.TableId).CreateRow(row);
        }
    }

    private TableSnapshot<TKey, TValue> Slice(int start, int end) => WithSpan(_span.Intersect(RowSpan.Between(start, end)));

    private TableSnapshot<TKey, TValue> WithSpan(RowSpan span) => Create(_rows, span, _codec, Checkpoint, _read, _isDescending);

    // LINQ seeks in an IList instead of enumerating it, even after Select. A transaction's range must not be a list, because LINQ reads the
    // Count of a list even for First and Any, and the transaction would then depend on the whole range.
    private sealed class RowList(Tree<StoredItem> rows, RowSpan span, RowCodec<TKey, TValue> codec, TableCheckpoint checkpoint, bool isDescending)
        : TableSnapshot<TKey, TValue>(rows, span, codec, checkpoint, read: null, isDescending), IList<TableRow<TKey, TValue>>
    {
        public bool IsReadOnly => true;

        public TableRow<TKey, TValue> this[int index]
        {
            get => (uint)index < (uint)Count ? GetRow(index) : throw new ArgumentOutOfRangeException(nameof(index));
            set => throw CreateReadOnlyException();
        }

        public int IndexOf(TableRow<TKey, TValue> item) => Enumerable.Range(0, Count).FirstOrDefault(i => GetRow(i).Item == item?.Item, -1);

        public bool Contains(TableRow<TKey, TValue> item) => IndexOf(item) >= 0;

        public void CopyTo(TableRow<TKey, TValue>[] array, int arrayIndex)
        {
            foreach (var row in this)
                array[arrayIndex++] = row;
        }

        public void Add(TableRow<TKey, TValue> item) => throw CreateReadOnlyException();

        public void Insert(int index, TableRow<TKey, TValue> item) => throw CreateReadOnlyException();

        public bool Remove(TableRow<TKey, TValue> item) => throw CreateReadOnlyException();

        public void RemoveAt(int index) => throw CreateReadOnlyException();

        public void Clear() => throw CreateReadOnlyException();

        private static NotSupportedException CreateReadOnlyException() => new("A snapshot is read-only. Write to the table instead.");
    }
}
