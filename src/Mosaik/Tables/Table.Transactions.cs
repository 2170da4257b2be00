using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Collections;

// Optimistic transactions. An attempt runs the application's function on the local replica (Instance) and yields a proposal: the function's
// writes, and its reads as conditions. The proposal goes through the Raft log, and is rejected (a conflict) if a condition no longer holds.
//
// After a conflict, or if a key is known to be contended, the transaction waits for its turn in a local queue for that key. The head of the
// queue may run the waiting transactions too, and commit them together with its own. Such a combined commit is called a chain.
//
// A transaction can also enqueue jobs. They are committed to the table's outbox, and forwarded to their work queues from there.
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
    public async ValueTask<Revision> TransactAsync(Action<TableTransaction<TKey, TValue>> transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        var deadline = _context.Now + _writeTimeout;
        const ulong NothingChanged = 0; // reported in place of a revision
        ContentionManager.Waiter? waiter = null; // this transaction's place in a key's queue

        // Whether the local state is known to contain all writes that were acknowledged before this call.
        var isCurrent = false;
        Proposal? rejectedProposal = null;

        // The state that the last attempt has read. Only local functions access it, for the reason given at ReadCurrent.
        TableState? state = null;
        try
        {
            for (var conflictCount = 0u; ; conflictCount++)
            {
                // 1. Run the function. First wait if the table has no leader, or a migration is still filling it from another collection.
                if (!Instance.Group.IsOnline || Instance.IsMigrating)
                    await EnsureCurrentAsync().ConfigureAwait(false);
                var historyDiscarded = _driver.HistoryDiscarded; // canceled if the table's log is replaced, which invalidates the reads
                var (proposal, error) = Attempt(conflictCount);
                if (proposal.Writes.Length == 0 && !isCurrent)
                {
                    // A read-only transaction usually skips the log, which would validate its reads. It must therefore read current data.
                    await EnsureCurrentAsync().ConfigureAwait(false);
                    if (HasStateChanged() || historyDiscarded.IsCancellationRequested)
                        (proposal, error) = Attempt(conflictCount);
                }

                // 2. Commit, unless other transactions are queued on a written key, or one with more conflicts needs that key.
                var contention = _driver.Contention.FindContendedKey(proposal, isQueued: waiter is not null);
                if (contention is null)
                {
                    var hasJobs = proposal.HasJobs();
                    if (hasJobs) // the group must enable the outbox feature before its first use
                        await _driver.Outbox.ActivateAsync(proposal, cancellationToken).ConfigureAwait(false);
                    if (await CommitAttemptAsync(proposal, historyDiscarded).ConfigureAwait(false) is { } revision)
                    {
                        error?.Throw(); // the reads were valid, so stale data did not cause the function's exception
                        if (hasJobs)
                            _driver.Outbox.OnCommitted(proposal);
                        return revision == NothingChanged ? Revision : new Revision(revision);
                    }

                    isCurrent = true; // the replica has applied the log up to the rejection
                    rejectedProposal = proposal;
                    _driver.RecordConflicts(1);
                }

                // 3. Wait for this transaction's turn before the next attempt.
                if (conflictCount > 0 && _context.Now >= deadline)
                    throw new TableConflictException(StoreId, _writeTimeout);
                if (contention is { Pause.Ticks: > 0 } backoff)
                    await new Signal(_context.Scheduler, _context.TimeProvider).WaitAsync(backoff.Pause, cancellationToken).ConfigureAwait(false);
                if (waiter is null)
                {
                    // Queue on the contended key, or else on a key whose read is outdated, or else on the first key that was read.
                    // A condition's From is the key that was read, or the start of the range.
                    var queueKey = contention?.Key ?? FindStaleKey(proposal) ?? proposal.Conditions[0].From;
                    waiter = _driver.Contention.JoinQueue(queueKey, CreateChainedAttempt(transaction, cancellationToken), cancellationToken);
                }

                if (await waiter.Turn.WaitAsync(cancellationToken).ConfigureAwait(false) is { } chainedRevision)
                    return new Revision(chainedRevision); // an earlier waiter has committed this transaction together with its own
            }
        }
        finally
        {
            state = null;
            if (waiter is not null)
                _driver.Contention.LeaveQueue(waiter);
        }

        [MethodImpl(MethodImplOptions.NoInlining)]
        (Proposal, ExceptionDispatchInfo?) Attempt(uint conflictCount)
        {
            (state, var proposal, var error) = RunAttempt(transaction, conflictCount);
            return (proposal, error);
        }

        [MethodImpl(MethodImplOptions.NoInlining)]
        bool HasStateChanged() => Instance.State.Revision != state?.Revision;

        // Returns the committed revision, or null after a conflict.
        [MethodImpl(MethodImplOptions.NoInlining)]
        ValueTask<ulong?> CommitAttemptAsync(Proposal proposal, CancellationToken historyDiscarded)
        {
            var readState = state!; // an attempt precedes each commit
            if (!NeedsLogEntry(readState, proposal, rejectedProposal))
                return new(NothingChanged);
            return waiter is null
                ? CommitAsync(proposal, chain: null, GetRemainingTime(), historyDiscarded, cancellationToken)
                : CommitQueuedAsync(waiter, readState, proposal, GetRemainingTime(), historyDiscarded, cancellationToken);
        }

        TimeSpan GetRemainingTime() => new(Math.Max(0, (deadline - _context.Now).Ticks));

        async ValueTask EnsureCurrentAsync()
        {
            ThrowIfDisposed();

            // The read barrier waits until the replica has caught up with the leader. If the table is unavailable, submit an empty write
            // instead. The call then waits or fails exactly as a real write would.
            if (Instance.Group.IsOnline && !Instance.IsMigrating)
                await Instance.ReadBarrier.WaitAsync(GetRemainingTime(), cancellationToken).ConfigureAwait(false);
            else
                await CommitAsync(new Proposal([], []), GetRemainingTime(), cancellationToken).ConfigureAwait(false);
            isCurrent = true;
        }
    }

    /// <typeparam name="TResult">The type of the function's result, which must not be a task.</typeparam>
    /// <returns>The result of the attempt that was committed.</returns>
    /// <inheritdoc cref="TransactAsync(Action{TableTransaction{TKey, TValue}}, CancellationToken)"/>
    public async ValueTask<TResult> TransactAsync<TResult>(
        Func<TableTransaction<TKey, TValue>, TResult> transaction, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(transaction);
        var type = typeof(TResult);
        var isValueTask = type == typeof(ValueTask) || (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ValueTask<>));
        if (isValueTask || type.IsAssignableTo(typeof(Task)))
            throw new ArgumentException(
                "The function of a transaction must be synchronous. Await other work before or after TransactAsync.", nameof(transaction));
        var result = default(TResult);
        await TransactAsync(attempt => { result = transaction(attempt); }, cancellationToken).ConfigureAwait(false);
        return result!; // the last attempt has set it
    }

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

    /// <summary>
    /// Runs the function once. An exception is captured instead of thrown, because stale data may have caused it. The caller rethrows it
    /// after the reads have been validated. In a chain, <paramref name="pendingState"/> includes the earlier transactions' uncommitted writes.
    /// </summary>
    private (TableState State, Proposal Proposal, ExceptionDispatchInfo? Error) RunAttempt(
        Action<TableTransaction<TKey, TValue>> function, uint conflictCount, TableState? pendingState = null)
    {
        var state = pendingState ?? TableState.FromPublishedState(State);
        var transaction = new TableTransaction<TKey, TValue>(state, Codec, _maxCommandBytes, _driver.Outbox);
        try
        {
            function(transaction);
            return (state, transaction.Close(conflictCount, hasFailed: false), null);
        }
        catch (Exception error) when (error is not (TableLimitException or OutOfMemoryException))
        {
            return (state, transaction.Close(conflictCount, hasFailed: true), ExceptionDispatchInfo.Capture(error));
        }
    }

    /// <summary>
    /// Whether a transaction must be committed through the log. A read-only transaction needs that only if it has read a row that appears
    /// to be expired, because the leader's clock decides on expiration.
    /// </summary>
    /// <remarks>
    /// Rows that the previous, rejected attempt read are exempt, because the leader has just checked them. Otherwise, the transaction could
    /// retry forever while rows keep expiring.
    /// </remarks>
    private bool NeedsLogEntry(TableState state, Proposal proposal, Proposal? rejectedProposal)
    {
        return proposal.Writes.Length > 0
            || Array.Exists(proposal.Conditions, read => state.Items.GetOverdueRows(read, QuorumTimeMs).Any(row => !WasJustChecked(row)));

        bool WasJustChecked(TableItem row) =>
            rejectedProposal is not null && Array.Exists(rejectedProposal.Conditions, condition => condition.Covers(row.KeyBytes));
    }

    private byte[]? FindStaleKey(Proposal proposal)
    {
        var rows = Instance.State.Items;
        return proposal.Conditions.Where(read => !rows.Satisfies(read)).Select(static read => read.From).FirstOrDefault();
    }
}
