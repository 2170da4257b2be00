using System.Runtime.CompilerServices;
using Mosaik.Groups;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

// Snapshots and transactions across tables. TransactionRunner retries and commits the transactions.
public abstract partial class Database
{
    /// <summary>Returns all tables and indexes of this node's replica at one revision, which may be stale. The call copies nothing.</summary>
    /// <returns>The snapshot.</returns>
    [MethodImpl(MethodImplOptions.NoInlining)] // for the reason given at CollectionReader.ReadCurrent
    public DatabaseSnapshot Snapshot() => new(this, ReadState());

    /// <inheritdoc cref="Table{TKey, TValue}.GetSnapshotAsync"/>
    public async ValueTask<DatabaseSnapshot> GetSnapshotAsync(CancellationToken cancellationToken = default)
    {
        await WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
        return Snapshot();
    }

    /// <summary>
    /// Runs a strictly serializable transaction across tables and indexes. The function runs on this node, and its writes are committed
    /// atomically if nothing that it has read has changed meanwhile. Otherwise the function runs again.
    /// </summary>
    /// <param name="transaction">
    /// A synchronous function without side effects, which accesses the database only through its argument. If it throws after reading
    /// current data, nothing is written and the exception propagates to the caller.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait and further attempts. An attempt that is in flight may still be applied.</param>
    /// <returns>The revision of the transaction's writes, or the database's revision if it changed nothing.</returns>
    /// <exception cref="DuplicateKeyException">The writes would give two rows the same key in a unique index.</exception>
    /// <exception cref="TableLimitException">The transaction reads or writes more than 10,000 rows, or is too large.</exception>
    /// <exception cref="TableConflictException">The transaction kept conflicting for <see cref="CollectionOptions.WriteTimeout"/>.</exception>
    /// <exception cref="CollectionOfflineException">No leader committed the transaction in time, or a table or index is not ready.</exception>
    /// <exception cref="CollectionClosedException">The database was closed or has failed, or the node is shutting down.</exception>
    public ValueTask<Revision> TransactAsync(Action<DatabaseTransaction> transaction, CancellationToken cancellationToken = default) =>
        transaction is null
            ? ValueTask.FromException<Revision>(new ArgumentNullException(nameof(transaction)))
            : Runner.RunAsync(transaction, attempt => transaction(new DatabaseTransaction(this, attempt)), cancellationToken);

    /// <typeparam name="TResult">The type of the function's result, which must not be a task.</typeparam>
    /// <returns>The result of the attempt that was committed.</returns>
    /// <inheritdoc cref="TransactAsync(Action{DatabaseTransaction}, CancellationToken)"/>
    public async ValueTask<TResult> TransactAsync<TResult>(Func<DatabaseTransaction, TResult> transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        TransactionRunner.ThrowIfAsynchronous<TResult>(nameof(transaction));
        var result = default(TResult);
        await Runner.RunAsync(transaction, attempt =>
        {
            attempt.OnReturned(result = transaction(new DatabaseTransaction(this, attempt)));
            RunningFunction.ThrowIfUnfinished(result, attempt.Store);
        }, cancellationToken).ConfigureAwait(false);
        return result!; // the last attempt has set it
    }

    /// <summary>Returns an index of this database in a state. An incomplete index is refused, because a read would miss rows.</summary>
    internal IndexState GetIndexState<TIndexKey, TKey, TValue>(TableIndex<TIndexKey, TKey, TValue> index, DatabaseState state)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(index);
        var view = GetView(index.Table);
        view.GetState(state);
        return state.FindIndex(index.Definition.Id) is { IsComplete: true } indexState
            ? indexState
            : throw new CollectionOfflineException<Unit>(
                view.StoreId, default, OfflineReason.MigrationPending, $"its index {index.Definition.Name} is not built yet. Await the database's When.Online()");
    }
}
