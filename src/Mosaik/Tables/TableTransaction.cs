using System.Diagnostics.CodeAnalysis;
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
    private readonly TransactionAttempt _attempt;
    private readonly RowCodec<TKey, TValue> _codec;
    private readonly TableOutboxStore _outbox;
    private readonly ulong _table; // the id in a database, or 0

    internal TableTransaction(TransactionAttempt attempt, RowCodec<TKey, TValue> codec, TableOutboxStore outbox, ulong table = 0) =>
        (_attempt, _codec, _outbox, _table) = (attempt, codec, outbox, table);

    private RowOperations<TKey, TValue> Rows => new(_attempt, _codec, _table);

    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.Find"/>
    public TableRow<TKey, TValue>? Find(TKey key) => Rows.Find(key);

    /// <summary>Returns whether a key has a row.</summary>
    /// <param name="key">The key.</param>
    /// <returns>True if the row exists.</returns>
    public bool ContainsKey(TKey key) => Rows.ContainsKey(key);

    /// <summary>Reads the value of a key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, if the row exists.</param>
    /// <returns>True if the row exists.</returns>
    public bool TryGetValue(TKey key, [MaybeNullWhen(false)] out TValue value) => Rows.TryGetValue(key, out value);

    /// <summary>Reads the value of a row that must exist.</summary>
    /// <param name="key">The key.</param>
    /// <returns>The value.</returns>
    /// <exception cref="KeyNotFoundException">The key has no row.</exception>
    public TValue GetRequired(TKey key) => Rows.GetRequired(key);

    /// <summary>Reads a range of keys. The transaction runs again if the range changes before the transaction commits.</summary>
    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.Range"/>
    public TableSnapshot<TKey, TValue> Range(TKey from, TKey to) => Read((_codec.EncodeBound(from), _codec.EncodeBound(to)));

    /// <summary>Reads the keys with a prefix. The transaction runs again if such a row changes before the transaction commits.</summary>
    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.StartingWith"/>
    public TableSnapshot<TKey, TValue> StartingWith<TPrefix>(TPrefix prefix) => Read(_codec.KeyEncoder.GetPrefixRange(prefix));

    /// <summary>
    /// Adds or replaces a row. If the transaction has read the row, unknown fields that another version of the application has stored in
    /// the value are preserved.
    /// </summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, which must not be null.</param>
    /// <param name="lifetime">When the row expires. By default it never does; <see cref="RowLifetime.Unchanged"/> keeps its time to live.</param>
    public void Set(TKey key, TValue value, RowLifetime lifetime = default) => Rows.Set(key, value, lifetime);

    /// <summary>Inserts a row whose key must not exist.</summary>
    /// <param name="key">The key.</param>
    /// <param name="value">The value, which must not be null.</param>
    /// <param name="lifetime">When the row expires. By default it never does.</param>
    /// <exception cref="DuplicateKeyException">The key already has a row.</exception>
    public void Add(TKey key, TValue value, RowLifetime lifetime = default) => Rows.Add(key, value, lifetime);

    /// <summary>Replaces the current value of a row that must exist. The row keeps its time to live.</summary>
    /// <param name="key">The key.</param>
    /// <param name="update">Receives the current value and returns the new value. It may modify and return its argument.</param>
    /// <returns>The new value.</returns>
    /// <exception cref="KeyNotFoundException">The key has no row.</exception>
    public TValue Update(TKey key, Func<TValue, TValue> update) => Rows.Update(key, update);

    /// <summary>Removes a row if it exists.</summary>
    /// <param name="key">The key.</param>
    public void Remove(TKey key) => Rows.Remove(key);

    /// <summary>Removes the rows that are in a range of keys when the transaction commits. The removal is one write, and reads no row.</summary>
    /// <remarks>If the transaction changes more than 10,000 rows, change feeds deliver a reset instead of the removed keys.</remarks>
    /// <param name="from">The first key, inclusive.</param>
    /// <param name="to">The end of the range, exclusive. The range is empty unless this key is greater than <paramref name="from"/>.</param>
    public void RemoveRange(TKey from, TKey to) => Rows.RemoveRange(from, to);

    /// <summary>Removes the rows whose keys have a prefix when the transaction commits. The removal is one write, and reads no row.</summary>
    /// <inheritdoc cref="RemoveRange" path="/remarks"/>
    /// <inheritdoc cref="TableSnapshot{TKey, TValue}.StartingWith" path="/typeparam|/param|/exception"/>
    public void RemoveStartingWith<TPrefix>(TPrefix prefix) => Rows.RemoveStartingWith(prefix);

    /// <summary>
    /// Enqueues a job exactly once if the transaction commits, and never otherwise (a transactional outbox). The job reaches the queue
    /// shortly after the commit. While the queue is unavailable or full, the table keeps the job.
    /// </summary>
    /// <typeparam name="T">The type of the job's payload.</typeparam>
    /// <param name="queue">A work queue that is open on the same node.</param>
    /// <param name="value">The payload, which is serialized immediately.</param>
    /// <param name="options">The options of the job, or null for none. A delay starts at the commit.</param>
    public void Enqueue<T>(WorkQueue<T> queue, T value, JobOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(queue);
        _attempt.AddWrite(_outbox.CreateWrite(queue, value, options));
    }

    /// <summary>
    /// Cancels the job with an id if the transaction commits, in order with the jobs that this table's transactions enqueue. The
    /// cancellation reaches the queue shortly after the commit, even if the queue is full. A job that has started by then may still complete.
    /// </summary>
    /// <typeparam name="T">The type of the job's payload.</typeparam>
    /// <param name="queue">A work queue that is open on the same node.</param>
    /// <param name="id">The job's <see cref="JobOptions.Id"/>. An unknown or finished job is ignored.</param>
    public void Cancel<T>(WorkQueue<T> queue, string id)
    {
        ArgumentNullException.ThrowIfNull(queue);
        _attempt.AddWrite(_outbox.CreateCancellation(queue, id));
    }

    /// <inheritdoc cref="TransactionAttempt.ValidatesEntireRanges"/>
    internal void ValidateOnlyReadRows() => _attempt.ValidatesEntireRanges = false;

    private TableSnapshot<TKey, TValue> Read((KeyBound From, KeyBound To) range) => Rows.CreateSnapshot(_attempt.OpenRange(_table, range, _codec.KeyEncoder));
}
