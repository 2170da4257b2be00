using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Collections;

/// <summary>
/// Reads the tables and indexes of a database at one revision. A query that accepts this interface works on a <see cref="DatabaseSnapshot"/>
/// and in a <see cref="DatabaseTransaction"/>. Applications must not implement the interface.
/// </summary>
public interface IDatabaseReader
{
    /// <summary>Returns the rows of a table without copying them. A transaction validates only the rows that it then reads or counts.</summary>
    /// <typeparam name="TKey">The type of the table's keys.</typeparam>
    /// <typeparam name="TValue">The type of the table's values.</typeparam>
    /// <param name="table">A table of this database.</param>
    TableSnapshot<TKey, TValue> Of<TKey, TValue>(Table<TKey, TValue> table)
        where TKey : notnull;

    /// <summary>Returns the rows in the order of an index. A transaction validates only the rows that it then reads or counts.</summary>
    /// <typeparam name="TIndexKey">The type of the index keys.</typeparam>
    /// <typeparam name="TKey">The type of the table's keys.</typeparam>
    /// <typeparam name="TValue">The type of the table's values.</typeparam>
    /// <param name="index">An index of this database.</param>
    IndexSnapshot<TIndexKey, TKey, TValue> Of<TIndexKey, TKey, TValue>(TableIndex<TIndexKey, TKey, TValue> index)
        where TKey : notnull;

    /// <summary>Returns the row of a key, or null if there is none.</summary>
    /// <param name="table">A table of this database.</param>
    /// <param name="key">The key.</param>
    TableRow<TKey, TValue>? Find<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull;

    /// <summary>Returns the row that has a key in a unique index, or null if there is none.</summary>
    /// <param name="index">A unique index of this database.</param>
    /// <param name="key">The index key. A key with a null member identifies no row.</param>
    TableRow<TKey, TValue>? Find<TIndexKey, TKey, TValue>(UniqueIndex<TIndexKey, TKey, TValue> index, TIndexKey key)
        where TKey : notnull;

    /// <summary>Returns whether a key has a row.</summary>
    /// <param name="table">A table of this database.</param>
    /// <param name="key">The key.</param>
    bool ContainsKey<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull;

    /// <summary>Reads the value of a key, and returns whether the row exists.</summary>
    /// <param name="table">A table of this database.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, if the row exists.</param>
    bool TryGetValue<TKey, TValue>(Table<TKey, TValue> table, TKey key, [MaybeNullWhen(false)] out TValue value)
        where TKey : notnull;

    /// <summary>Reads the value of a row that must exist.</summary>
    /// <param name="table">A table of this database.</param>
    /// <param name="key">The key.</param>
    /// <exception cref="KeyNotFoundException">The key has no row.</exception>
    TValue GetRequired<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull => TryGetValue(table, key, out var value) ? value : throw table.Codec.CreateMissingRowException(key);

    /// <summary>Returns the rows in a range of keys, in ascending order.</summary>
    /// <param name="table">A table of this database.</param>
    /// <param name="from">The first key, inclusive.</param>
    /// <param name="to">The end of the range, exclusive.</param>
    /// <param name="limit">The maximum number of rows, or null for all rows.</param>
    /// <param name="fromEnd">Whether the limit keeps the last rows instead of the first rows.</param>
    TableSnapshot<TKey, TValue> Range<TKey, TValue>(Table<TKey, TValue> table, TKey from, TKey to, int? limit = null, bool fromEnd = false)
        where TKey : notnull;

    /// <summary>Returns the rows in a range of index keys, in ascending order.</summary>
    /// <param name="index">An index of this database.</param>
    /// <param name="from">The first index key, inclusive.</param>
    /// <param name="to">The end of the range, exclusive.</param>
    /// <param name="limit">The maximum number of rows, or null for all rows.</param>
    /// <param name="fromEnd">Whether the limit keeps the last rows instead of the first rows.</param>
    IndexSnapshot<TIndexKey, TKey, TValue> Range<TIndexKey, TKey, TValue>(
        TableIndex<TIndexKey, TKey, TValue> index, TIndexKey from, TIndexKey to, int? limit = null, bool fromEnd = false)
        where TKey : notnull;

    /// <summary>Returns the rows whose keys start with a prefix, in ascending order.</summary>
    /// <param name="table">A table of this database.</param>
    /// <param name="prefix">The prefix, as for <see cref="TableSnapshot{TKey, TValue}.StartingWith"/>.</param>
    /// <param name="limit">The maximum number of rows, or null for all rows.</param>
    /// <param name="fromEnd">Whether the limit keeps the last rows instead of the first rows.</param>
    /// <exception cref="ArgumentException">The prefix's type does not match the key's leading fields.</exception>
    TableSnapshot<TKey, TValue> StartingWith<TKey, TValue, TPrefix>(Table<TKey, TValue> table, TPrefix prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull;

    /// <summary>Returns the rows that have an index key, in the order of their primary keys.</summary>
    /// <param name="index">An index of this database.</param>
    /// <param name="key">The index key.</param>
    /// <param name="limit">The maximum number of rows, or null for all rows.</param>
    /// <param name="fromEnd">Whether the limit keeps the last rows instead of the first rows.</param>
    IndexSnapshot<TIndexKey, TKey, TValue> Matching<TIndexKey, TKey, TValue>(
        TableIndex<TIndexKey, TKey, TValue> index, TIndexKey key, int? limit = null, bool fromEnd = false)
        where TKey : notnull;
}
