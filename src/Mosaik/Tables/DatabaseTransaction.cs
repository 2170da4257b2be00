using System.Diagnostics.CodeAnalysis;
using Mosaik.Jobs;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>
/// One attempt of a transaction across the tables of a database. Reads of tables and indexes see one revision, plus the transaction's own
/// writes. An instance is valid only while the transaction's function runs, and is not thread-safe.
/// </summary>
public sealed class DatabaseTransaction : IDatabaseReader
{
    private readonly Database _database;
    private readonly TransactionAttempt _attempt;
    private readonly DatabaseState _state;

    internal DatabaseTransaction(Database database, TransactionAttempt attempt)
    {
        (_database, _attempt, _state) = (database, attempt, DatabaseState.From(attempt.CommittedState));
    }

    /// <inheritdoc/>
    public TableSnapshot<TKey, TValue> Of<TKey, TValue>(Table<TKey, TValue> table)
        where TKey : notnull => In(table).CreateSnapshot(_attempt.OpenAll(table.Codec.TableId, table.Codec.KeyEncoder));

    /// <inheritdoc/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Of<TIndexKey, TKey, TValue>(TableIndex<TIndexKey, TKey, TValue> index)
        where TKey : notnull
    {
        var entries = _attempt.OpenAll(_database.GetIndexState(index, _state).Definition.Id);
        return new(index, In(index.Table).CreateSnapshot(entries));
    }

    /// <inheritdoc/>
    public TableRow<TKey, TValue>? Find<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull => In(table).Find(key);

    /// <inheritdoc/>
    public TableRow<TKey, TValue>? Find<TIndexKey, TKey, TValue>(UniqueIndex<TIndexKey, TKey, TValue> index, TIndexKey key)
        where TKey : notnull
    {
        var state = _database.GetIndexState(index, _state);
        if (index.EncodeUniqueKey(key) is not { } encodedKey)
            return null;
        if (index.Binding.Agreement is not null || index.Binding.HasWallClockTime(key))
            index.CheckQuery(_attempt.PeekEntries(state.Definition), key, index.Definition.Members.Length);
        if (index.Binding.Misplaced is not null)
            index.CheckPlaces(_attempt.PeekEntries(state.Definition), encodedKey, [.. encodedKey, byte.MaxValue]);
        if (!state.IsEnforced)
            index.RequireUnique(Of(index).WithPrefix(encodedKey).Rows);
        return _attempt.FindUnique(state, encodedKey) is { } item ? In(index.Table).CreateRow(item) : null;
    }

    /// <inheritdoc/>
    public bool ContainsKey<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull => In(table).ContainsKey(key);

    /// <inheritdoc/>
    public bool TryGetValue<TKey, TValue>(Table<TKey, TValue> table, TKey key, [MaybeNullWhen(false)] out TValue value)
        where TKey : notnull => In(table).TryGetValue(key, out value);

    /// <inheritdoc/>
    public TValue GetRequired<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull => In(table).GetRequired(key);

    /// <inheritdoc/>
    public TableSnapshot<TKey, TValue> Range<TKey, TValue>(Table<TKey, TValue> table, TKey from, TKey to, int? limit = null, bool fromEnd = false)
        where TKey : notnull => Of(table).Range(from, to).Limit(limit, fromEnd);

    /// <inheritdoc/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Range<TIndexKey, TKey, TValue>(
        TableIndex<TIndexKey, TKey, TValue> index, TIndexKey from, TIndexKey to, int? limit = null, bool fromEnd = false)
        where TKey : notnull => Of(index).Range(from, to).Limit(limit, fromEnd);

    /// <inheritdoc/>
    public TableSnapshot<TKey, TValue> StartingWith<TKey, TValue, TPrefix>(Table<TKey, TValue> table, TPrefix prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => Of(table).StartingWith(prefix).Limit(limit, fromEnd);

    /// <inheritdoc/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Matching<TIndexKey, TKey, TValue>(
        TableIndex<TIndexKey, TKey, TValue> index, TIndexKey key, int? limit = null, bool fromEnd = false)
        where TKey : notnull => Of(index).Matching(key).Limit(limit, fromEnd);

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.Set" path="/summary"/>
    /// <param name="table">A table of this database.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, which must not be null. It is serialized immediately.</param>
    /// <param name="lifetime">When the row expires. By default it never does; <see cref="RowLifetime.Unchanged"/> keeps its time to live.</param>
    public void Set<TKey, TValue>(Table<TKey, TValue> table, TKey key, TValue value, RowLifetime lifetime = default)
        where TKey : notnull => In(table).Set(key, value, lifetime);

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.Add" path="/summary|/exception"/>
    /// <param name="table">A table of this database.</param>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, which must not be null. It is serialized immediately.</param>
    /// <param name="lifetime">When the row expires. By default it never does.</param>
    public void Add<TKey, TValue>(Table<TKey, TValue> table, TKey key, TValue value, RowLifetime lifetime = default)
        where TKey : notnull => In(table).Add(key, value, lifetime);

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.Update" path="/summary|/returns|/exception"/>
    /// <param name="table">A table of this database.</param>
    /// <param name="key">The key.</param>
    /// <param name="update">Receives the current value and returns the new value. It may modify and return its argument.</param>
    public TValue Update<TKey, TValue>(Table<TKey, TValue> table, TKey key, Func<TValue, TValue> update)
        where TKey : notnull => In(table).Update(key, update);

    /// <summary>Removes a row if it exists.</summary>
    /// <param name="table">A table of this database.</param>
    /// <param name="key">The key.</param>
    public void Remove<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull => In(table).Remove(key);

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.RemoveRange" path="/summary"/>
    /// <remarks>If the transaction changes more than 10,000 rows, the table's change feeds deliver a reset instead of the removed keys.</remarks>
    /// <param name="table">A table of this database.</param>
    /// <param name="from">The first key, inclusive.</param>
    /// <param name="to">The end of the range, exclusive.</param>
    public void RemoveRange<TKey, TValue>(Table<TKey, TValue> table, TKey from, TKey to)
        where TKey : notnull => In(table).RemoveRange(from, to);

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.RemoveStartingWith" path="/summary"/>
    /// <inheritdoc cref="RemoveRange" path="/remarks"/>
    /// <param name="table">A table of this database.</param>
    /// <param name="prefix">The prefix, as for <see cref="TableSnapshot{TKey, TValue}.StartingWith"/>.</param>
    public void RemoveStartingWith<TKey, TValue, TPrefix>(Table<TKey, TValue> table, TPrefix prefix)
        where TKey : notnull => In(table).RemoveStartingWith(prefix);

    /// <summary>Returns the next id of a sequence. No row of the sequence's table has that key. The id is used up only if the transaction commits.</summary>
    /// <param name="sequence">A sequence of this database.</param>
    /// <exception cref="InvalidOperationException">The sequence has reached 2^53 - 1.</exception>
    public long Next(TableSequence sequence)
    {
        ArgumentNullException.ThrowIfNull(sequence);
        GetId(sequence.Counters);
        sequence.View.GetState(_state);
        return sequence.Counter.Next(_attempt);
    }

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.Enqueue" path="/summary|/typeparam|/param"/>
    public void Enqueue<T>(WorkQueue<T> queue, T value, JobOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(queue);
        _attempt.AddWrite(_database.Driver.Outbox.CreateWrite(queue, value, options));
    }

    /// <inheritdoc cref="TableTransaction{TKey, TValue}.Cancel" path="/summary|/typeparam|/param"/>
    public void Cancel<T>(WorkQueue<T> queue, string id)
    {
        ArgumentNullException.ThrowIfNull(queue);
        _attempt.AddWrite(_database.Driver.Outbox.CreateCancellation(queue, id));
    }

    /// <summary>Replaces a row with a value that the caller has just encoded. The row keeps its time to live.</summary>
    internal void SetEncoded<TKey, TValue>(Table<TKey, TValue> table, TKey key, TValue value, byte[]? encodedValue)
        where TKey : notnull => In(table).Set(key, value, RowLifetime.Unchanged, encodedValue);

    // Throws unless the table belongs to this database, and is readable in the attempt's state.
    private ulong GetId<TKey, TValue>(Table<TKey, TValue> table)
        where TKey : notnull
    {
        var view = _database.GetView(table);
        view.GetState(_state);
        return view.TableId;
    }

    private RowOperations<TKey, TValue> In<TKey, TValue>(Table<TKey, TValue> table)
        where TKey : notnull => new(_attempt, table: GetId(table), codec: table.Codec);
}
