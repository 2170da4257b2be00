using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

// The methods that run transactions. TransactionRunner retries and commits them.
public sealed partial class Table<TKey, TValue>
{
    /// <summary>
    /// Runs a serializable transaction. The function runs on this node, and its writes are committed atomically if nothing that it has read has
    /// changed meanwhile. Otherwise the function runs again.
    /// </summary>
    /// <param name="transaction">
    /// A synchronous function without side effects. If it throws after reading stale data, it runs again. If it throws after reading
    /// current data, nothing is written and the exception propagates to the caller.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait and further attempts. An attempt that is in flight may still be applied.</param>
    /// <returns>The revision of the transaction's writes, or the table's revision if it changed nothing.</returns>
    /// <exception cref="TableLimitException">The transaction reads or writes more than 10,000 rows, or is too large.</exception>
    /// <exception cref="TableConflictException">The transaction kept conflicting for <see cref="CollectionOptions.WriteTimeout"/>.</exception>
    /// <exception cref="CollectionOfflineException">No leader committed the transaction in time.</exception>
    /// <exception cref="CollectionClosedException">The table was closed or has failed, or the node is shutting down.</exception>
    public ValueTask<Revision> TransactAsync(Action<TableTransaction<TKey, TValue>> transaction, CancellationToken cancellationToken = default) =>
        transaction is null
            ? ValueTask.FromException<Revision>(new ArgumentNullException(nameof(transaction)))
            : _runner.RunAsync(transaction, attempt => transaction(CreateTransaction(attempt)), cancellationToken);

    /// <typeparam name="TResult">The type of the function's result, which must not be a task.</typeparam>
    /// <returns>The result of the attempt that was committed.</returns>
    /// <inheritdoc cref="TransactAsync(Action{TableTransaction{TKey, TValue}}, CancellationToken)"/>
    public async ValueTask<TResult> TransactAsync<TResult>(
        Func<TableTransaction<TKey, TValue>, TResult> transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        TransactionRunner.ThrowIfAsynchronous<TResult>(nameof(transaction));
        var result = default(TResult);
        await _runner.RunAsync(transaction, attempt =>
        {
            attempt.OnReturned(result = transaction(CreateTransaction(attempt)));
            RunningFunction.ThrowIfUnfinished(result, attempt.Store);
        }, cancellationToken).ConfigureAwait(false);
        return result!; // the last attempt has set it
    }

    /// <summary>Removes the rows in a range of keys atomically. The removal is one write, however many rows the range has.</summary>
    /// <param name="from">The first key, inclusive.</param>
    /// <param name="to">The end of the range, exclusive.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>A revision of the table that includes the removal.</returns>
    /// <inheritdoc cref="TableTransaction{TKey, TValue}.RemoveRange" path="/remarks"/>
    public ValueTask<Revision> RemoveRangeAsync(TKey from, TKey to, CancellationToken cancellationToken = default) =>
        RemoveBetweenAsync((Codec.EncodeBound(from), Codec.EncodeBound(to)), cancellationToken);

    /// <summary>Removes the rows whose keys start with a prefix atomically. The removal is one write, however many rows match.</summary>
    /// <typeparam name="TPrefix">The type of the prefix.</typeparam>
    /// <param name="prefix">The prefix, as for <see cref="StartingWith"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>A revision of the table that includes the removal.</returns>
    /// <exception cref="ArgumentException">The prefix's type does not match the key's leading fields.</exception>
    /// <inheritdoc cref="TableTransaction{TKey, TValue}.RemoveRange" path="/remarks"/>
    public ValueTask<Revision> RemoveStartingWithAsync<TPrefix>(TPrefix prefix, CancellationToken cancellationToken = default) =>
        RemoveBetweenAsync(Codec.KeyEncoder.GetPrefixRange(prefix), cancellationToken);

    /// <summary>Deletes the jobs that this table's transactions have committed for a work queue that the application no longer opens.</summary>
    /// <param name="queueAddress">The queue as the status finding <c>outbox-stuck</c> names it, such as <c>mails@0123456789abcdef</c>.</param>
    /// <param name="cancellationToken">Cancels the call. Some of the jobs may have been deleted.</param>
    /// <returns>Whether the outbox had jobs for the queue.</returns>
    /// <exception cref="ArgumentException">The argument is only the name of a queue.</exception>
    /// <exception cref="InvalidOperationException">The queue is open on this node.</exception>
    public async ValueTask<bool> DiscardOutboxJobsAsync(string queueAddress, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(queueAddress);
        if (!queueAddress.Contains('@', StringComparison.Ordinal))
            throw new ArgumentException(
                "Several queues can have one name. Pass the address NAME@ID from the status finding outbox-stuck.", nameof(queueAddress));
        ThrowIfDisposed();
        await Instance.ReadBarrier.WaitAsync(_writeTimeout, cancellationToken).ConfigureAwait(false);
        return await _driver.Outbox.DiscardAsync(queueAddress, cancellationToken).ConfigureAwait(false);
    }

    private TableTransaction<TKey, TValue> CreateTransaction(TransactionAttempt attempt)
    {
        DatabaseView?.GetState(DatabaseState.From(attempt.CommittedState)); // throws unless the table is readable in that state
        return new(attempt, Codec, _driver.Outbox, View.TableId);
    }

    private ValueTask<Revision> RemoveBetweenAsync((KeyBound From, KeyBound To) range, CancellationToken cancellationToken) =>
        _runner.RunAsync(function: null, attempt => attempt.RemoveRange(View.TableId, range), cancellationToken);
}
