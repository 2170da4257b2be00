using System.Collections;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>
/// The rows of an index, or of a range of its keys, at one revision. The rows are ordered by the index key, with null first, and then by the
/// table's key. A snapshot is immutable and copies no rows.
/// </summary>
/// <typeparam name="TIndexKey">The type of the indexed member, or a tuple of the indexed members.</typeparam>
/// <typeparam name="TKey">The type of the table's keys.</typeparam>
/// <typeparam name="TValue">The type of the table's values.</typeparam>
public sealed class IndexSnapshot<TIndexKey, TKey, TValue> : IReadOnlyCollection<TableRow<TKey, TValue>>, IIndexRows<TKey, TValue>, ILazyRange
    where TKey : notnull
{
    private readonly TableIndex<TIndexKey, TKey, TValue> _index;
    private readonly bool _isChecked; // the snapshot is a range that no misplaced row affects
    private bool _hasOneKey; // such rows are in the order of the table's keys; set before the snapshot is returned

    internal IndexSnapshot(TableIndex<TIndexKey, TKey, TValue> index, TableSnapshot<TKey, TValue> rows, bool isChecked = false) =>
        (_index, Rows, _isChecked) = (index, rows, isChecked);

    /// <summary>Gets the number of rows, without enumerating them.</summary>
    public int Count => Rows.Count;

    TableSnapshot<TKey, TValue> IIndexRows<TKey, TValue>.Rows => GetOrderedRows();

    /// <summary>A range of the index's entries. The sort key of an entry is its index key, followed by its row's sort key.</summary>
    internal TableSnapshot<TKey, TValue> Rows { get; }

    /// <summary>Returns the rows that have an index key.</summary>
    /// <param name="key">The index key. A null member matches the rows in which that member is null.</param>
    /// <returns>The rows, in the order of the table's keys.</returns>
    /// <exception cref="InvalidOperationException">The index would miss a row whose member equals the key.</exception>
    public IndexSnapshot<TIndexKey, TKey, TValue> Matching(TIndexKey key)
    {
        var prefix = _index.EncodeKey(key);
        _index.CheckQuery(Rows.Items, key, _index.Definition.Members.Length);
        return WithPrefix(prefix).Mark(hasOneKey: true);
    }

    /// <summary>Returns the rows in a range of index keys.</summary>
    /// <param name="from">The first index key, inclusive.</param>
    /// <param name="to">The end of the range, exclusive. The range is empty unless this key is greater than <paramref name="from"/>.</param>
    /// <returns>The rows, in index order.</returns>
    /// <exception cref="ArgumentException">A string or byte array exceeds the 512 bytes that an index orders.</exception>
    /// <exception cref="InvalidOperationException">The index's answer would differ from the order of the members' types.</exception>
    public IndexSnapshot<TIndexKey, TKey, TValue> Range(TIndexKey from, TIndexKey to)
    {
        var (start, end) = (_index.EncodeKey(from, isBound: true), _index.EncodeKey(to, isBound: true));
        _index.CheckQuery(Rows.Items, from, _index.Definition.Members.Length, new Optional<TIndexKey>(to));
        return Between(start, end);
    }

    /// <summary>
    /// Returns the rows whose first indexed member is a string that starts with a text. On a composite index, <c>StartingWith</c> instead
    /// compares whole members.
    /// </summary>
    /// <param name="prefix">The text, which has at most 512 bytes.</param>
    /// <returns>The rows, in index order.</returns>
    /// <exception cref="InvalidOperationException">The first member is not a string.</exception>
    public IndexSnapshot<TIndexKey, TKey, TValue> StartingWithText(string prefix)
    {
        ArgumentNullException.ThrowIfNull(prefix);
        if (_index.Binding.Members[0] is not { Member.Type: IndexType.String } first || first.KeyDepth < first.Path.Length)
            throw new InvalidOperationException($"The first member of the index {_index.Definition.Name} must be a string. Use Range for other types.");
        return WithPrefix(_index.Binding.EncodeKey(prefix, count: 1, isBound: true, out _)[..^1]); // without the terminator
    }

    /// <summary>Returns the rows after a row, such as the last row of the previous page (keyset pagination). That row need not exist.</summary>
    /// <param name="indexKey">The row's index key.</param>
    /// <param name="key">The row's key in the table.</param>
    /// <returns>The rows, in index order.</returns>
    public IndexSnapshot<TIndexKey, TKey, TValue> After(TIndexKey indexKey, TKey key) => Between([.. EncodeEntry(indexKey, key), 0], [byte.MaxValue]).Mark(_hasOneKey);

    /// <summary>Returns the rows before a row. That row need not exist.</summary>
    /// <inheritdoc cref="After"/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Before(TIndexKey indexKey, TKey key) => Between([], EncodeEntry(indexKey, key)).Mark(_hasOneKey);

    /// <summary>Enumerates the rows from the last to the first, without buffering them.</summary>
    /// <returns>The rows, in descending index order.</returns>
    public IEnumerable<TableRow<TKey, TValue>> Reverse() => GetOrderedRows().Reverse();

    /// <inheritdoc/>
    public IEnumerator<TableRow<TKey, TValue>> GetEnumerator() => GetOrderedRows().GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    void ILazyRange.MarkAsRead() => ((ILazyRange)Rows).MarkAsRead();

    internal IndexSnapshot<TIndexKey, TKey, TValue> Limit(int? limit, bool fromEnd) =>
        limit is null && !fromEnd ? this : new(_index, Rows.Limit(limit, fromEnd), _isChecked) { _hasOneKey = _hasOneKey };

    internal IndexSnapshot<TIndexKey, TKey, TValue> WithLeadingMembers(object? members, int count)
    {
        var prefix = _index.Binding.EncodeKey(members, count, isBound: false, out var hasNull);
        _index.CheckQuery(Rows.Items, members, count);
        if (!hasNull)
            _index.CheckWholeString(Rows.Items, prefix, count);
        return WithPrefix(prefix);
    }

    // The byte ff does not occur in UTF-8, and starts neither a member of an index key nor a sort key.
    internal IndexSnapshot<TIndexKey, TKey, TValue> WithPrefix(byte[] prefix) => Between(prefix, [.. prefix, byte.MaxValue]);

    private IndexSnapshot<TIndexKey, TKey, TValue> Between(byte[] from, byte[] to)
    {
        if (!_isChecked)
            _index.CheckPlaces(Rows.Items, from, to);
        return new(_index, Rows.Between(from, to), isChecked: true);
    }

    private byte[] EncodeEntry(TIndexKey indexKey, TKey key) => [.. _index.EncodeKey(indexKey), .. _index.Table.Codec.EncodeSortKey(key)];

    private IndexSnapshot<TIndexKey, TKey, TValue> Mark(bool hasOneKey)
    {
        _hasOneKey = hasOneKey;
        return this;
    }

    private TableSnapshot<TKey, TValue> GetOrderedRows()
    {
        if (!_isChecked)
            _index.CheckPlaces(Rows.Items, from: [], to: [byte.MaxValue]);
        if (!_hasOneKey)
            _index.CheckOrder(Rows.Items);
        return Rows;
    }
}
