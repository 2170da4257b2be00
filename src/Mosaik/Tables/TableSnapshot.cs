using System.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>The rows of a table, or of a range of its keys, at one revision and in key order. A snapshot is immutable and copies no rows.</summary>
/// <typeparam name="TKey">The type of the keys.</typeparam>
/// <typeparam name="TValue">The type of the values.</typeparam>
public sealed class TableSnapshot<TKey, TValue> : IReadOnlyCollection<TableRow<TKey, TValue>>
    where TKey : notnull
{
    // The tree is sorted by the keys' encoded bytes (SortKey). That is the key order, unless keys contain negative enum values, which are
    // encoded as unsigned and so stored last. Below, a position counts rows in stored order, and an index counts them in key order.
    private readonly Tree<StoredItem> _rows;
    private readonly RowCodec<TKey, TValue> _codec;
    private readonly int _start; // the index of this snapshot's first row in the whole table
    private readonly bool _bypassesDecodeCache; // rows decode their own copies instead of sharing the node's cached values

    internal TableSnapshot(
        Tree<StoredItem> rows, (int Start, int Count) range, RowCodec<TKey, TValue> codec, TableCheckpoint checkpoint, bool bypassesDecodeCache)
    {
        _rows = rows;
        (_start, Count) = range;
        _codec = codec;
        Checkpoint = checkpoint;
        _bypassesDecodeCache = bypassesDecodeCache;
    }

    /// <summary>Gets the number of rows, without enumerating them.</summary>
    public int Count { get; }

    /// <summary>Gets the revision of the table.</summary>
    public Revision Revision => new(Checkpoint.TableRevision);

    /// <summary>Gets a change feed checkpoint. Watching from this checkpoint delivers the changes made after the snapshot.</summary>
    public TableCheckpoint Checkpoint { get; }

    /// <summary>Finds the row of a key.</summary>
    /// <param name="key">The key.</param>
    /// <returns>The row, or null if there is none.</returns>
    public TableRow<TKey, TValue>? Find(TKey key)
    {
        var encodedKey = _codec.EncodeBound(key);
        var position = _rows.FindPosition(RowProbe.FromSortKey(encodedKey.SortKey), out var isFound);
        var index = encodedKey.SignedEnumOffsets.Length == 0 ? position : _rows.IndexOf(encodedKey);
        return isFound && index >= _start && index < _start + Count ? CreateRow(_rows[position]) : null;
    }

    /// <summary>Returns the rows in a range of keys.</summary>
    /// <param name="from">The first key, inclusive.</param>
    /// <param name="to">The end of the range, exclusive. The range is empty unless this key is greater than <paramref name="from"/>.</param>
    /// <returns>The rows, in key order.</returns>
    public TableSnapshot<TKey, TValue> Range(TKey from, TKey to) => Slice(FindIndex(from), FindIndex(to));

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
        return Slice(_rows.IndexOf(from), _rows.IndexOf(to));
    }

    /// <summary>Enumerates the rows from the last to the first, without buffering them.</summary>
    /// <returns>The rows, in descending key order.</returns>
    public IEnumerable<TableRow<TKey, TValue>> Reverse() => Enumerate(_start + Count - 1, step: -1);

    /// <inheritdoc/>
    public IEnumerator<TableRow<TKey, TValue>> GetEnumerator() => Enumerate(_start, step: 1).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private int FindIndex(TKey key) => _rows.IndexOf(_codec.EncodeBound(key));

    private TableRow<TKey, TValue> CreateRow(StoredItem item) => new((TableItem)item, _codec.ValueCodec, _bypassesDecodeCache);

    private TableSnapshot<TKey, TValue> Slice(int start, int end)
    {
        start = Math.Clamp(start, _start, _start + Count);
        return new(_rows, (start, Math.Clamp(end, start, _start + Count) - start), _codec, Checkpoint, _bypassesDecodeCache);
    }

    private IEnumerable<TableRow<TKey, TValue>> Enumerate(int firstIndex, int step) => _codec.KeyEncoder.HasSignedEnums
        ? Enumerable.Range(0, Count).Select(i => CreateRow(_rows.GetRowByIndex(firstIndex + (i * step), _codec.KeyEncoder)))
        : EnumerateInStoredOrder(firstIndex, step);

    private IEnumerable<TableRow<TKey, TValue>> EnumerateInStoredOrder(int firstIndex, int step)
    {
        foreach (var item in new TreeRange<StoredItem>(_rows, firstIndex, Count, step))
            yield return CreateRow(item);
    }
}
