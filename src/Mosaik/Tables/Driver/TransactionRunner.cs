using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver;

// Optimistic transactions. An attempt runs the application's function on the local replica (Instance) and yields a proposal: the function's
// writes, and its reads as conditions. The proposal goes through the Raft log, and is rejected (a conflict) if a condition no longer holds.
//
// After a conflict, or if a key is known to be contended, the transaction waits for its turn in a local queue for that key. The head of the
// queue may run the waiting transactions too, and commit them together with its own. Such a combined commit is called a chain.
// While the nodes of a database take turns, the transactions on all hot rows share one queue, and may join it before their first attempt.
//
// A transaction can also enqueue jobs. They are committed to the table's outbox, and forwarded to their work queues from there.
internal sealed partial class TransactionRunner(
    CollectionView view, TableDriver driver, GroupsContext context, TimeSpan writeTimeout, int maxCommandBytes, Action throwIfDisposed)
{
    private CollectionInstance Instance => view.Instance;

    private long QuorumTimeMs => Instance.Group.Time.QuorumTimeMs;

    public static void ThrowIfAsynchronous<TResult>(string parameterName)
    {
        var type = typeof(TResult);
        var isValueTask = type == typeof(ValueTask) || (type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ValueTask<>));
        if (isValueTask || type.IsAssignableTo(typeof(Task)))
            throw new ArgumentException("The function of a transaction must be synchronous. Await other work before or after TransactAsync.", parameterName);
    }

    /// <summary>Runs a function until it commits. Returns the revision of its writes, or the table's revision if it changed nothing.</summary>
    /// <param name="function">The application's function, which <paramref name="transaction"/> calls, or null if there is none.</param>
    /// <param name="transaction">Runs one attempt.</param>
    /// <param name="cancellationToken">Cancels the wait and further attempts.</param>
    public async ValueTask<Revision> RunAsync(Delegate? function, Action<TransactionAttempt> transaction, CancellationToken cancellationToken)
    {
        TransactionGuard.CheckWrite(Instance.Group.Quota);
        var deadline = context.Now + writeTimeout;
        const ulong NothingChanged = 0; // reported in place of a revision
        ContentionManager.Waiter? waiter = null; // this transaction's place in a key's queue

        // Whether the local state is known to contain all writes that were acknowledged before this call.
        var isCurrent = false;
        Proposal? rejectedProposal = null;

        // The state that the last attempt has read. Only local functions access it, for the reason given at CollectionReader.ReadCurrent.
        TableState? state = null;
        try
        {
            if (function is not null && MayDefer() && driver.Contention.ShouldDefer() && driver.Contention.HasRetried(function))
                waiter = driver.Contention.Defer(CreateChainedAttempt(transaction, cancellationToken), cancellationToken);

            // A deferral counts as a conflict, so that the transaction is submitted like a retry, ahead of the calls that wait for it.
            for (var conflictCount = waiter is null ? 0u : 1u; ; conflictCount++)
            {
                while (waiter is not null)
                {
                    if (await waiter.Turn.WaitAsync(cancellationToken).ConfigureAwait(false) is { } chainedRevision)
                    {
                        CallerWrites.OnWritten();
                        return new Revision(chainedRevision); // an earlier waiter has committed this transaction together with its own
                    }

                    if (waiter.TakesTurns || !driver.Contention.NeedsTurn(conflictCount))
                        break;
                    JoinQueue(ContentionManager.TurnQueueKey); // the turns have started meanwhile
                }

                if (waiter is { TakesTurns: true })
                    await driver.Contention.WaitForTurnAsync(cancellationToken).ConfigureAwait(false);

                // 1. Run the function. First wait if the table has no leader, or a migration is still filling it from another collection.
                if (!Instance.Group.IsOnline || view.IsMigrating)
                    await EnsureCurrentAsync().ConfigureAwait(false);
                var historyDiscarded = driver.HistoryDiscarded; // canceled if the table's log is replaced, which invalidates the reads
                var (proposal, error) = Attempt(conflictCount);
                if (proposal.Writes.Length == 0 && error is null)
                    driver.Contention.OnReadOnlyAttempt();
                if (proposal.Writes.Length == 0 && waiter is { TakesTurns: true })
                {
                    driver.Contention.LeaveQueue(waiter); // the writers behind it must not wait for its read barrier
                    waiter = null;
                }

                if (waiter is not null)
                    driver.Contention.OnQueuedAttempt(waiter, proposal, pendingReads: null);
                if (proposal.Writes.Length == 0 && !isCurrent)
                {
                    // A read-only transaction usually skips the log, which would validate its reads. It must therefore read current data.
                    await EnsureCurrentAsync().ConfigureAwait(false);
                    if (HasStateChanged() || historyDiscarded.IsCancellationRequested)
                        (proposal, error) = Attempt(conflictCount);
                }

                // 2. Commit, unless the transaction needs a turn, others are queued on a written key, or one with more conflicts needs that key.
                var contention = FindContendedKey(proposal);
                if (contention is null)
                {
                    var needsLogEntry = NeedsCommit(proposal);
                    if (needsLogEntry && proposal.NeedsRangeLevel())
                        await driver.Writer.ActivateAsync(TableCommand.RangeLevel, cancellationToken).ConfigureAwait(false);
                    var hasJobs = proposal.HasJobs();
                    if (hasJobs) // the group must enable the outbox feature before its first use
                        await driver.Outbox.ActivateAsync(proposal, cancellationToken).ConfigureAwait(false);
                    if ((needsLogEntry ? await CommitAttemptAsync(proposal, historyDiscarded).ConfigureAwait(false) : NothingChanged) is { } revision)
                    {
                        error?.Throw(); // the reads were valid, so stale data did not cause the function's exception
                        if (hasJobs)
                            driver.Outbox.OnCommitted(proposal);
                        return revision == NothingChanged ? new Revision(Instance.PublishedState.Revision) : new Revision(revision);
                    }

                    isCurrent = true; // the replica has applied the log up to the rejection
                    rejectedProposal = proposal;
                    driver.RecordConflicts(1);
                }

                // 3. Join the queue in which the transaction waits for its next attempt.
                if (conflictCount > 0 && context.Now >= deadline)
                    throw new TableConflictException(view.StoreId, writeTimeout);
                if (contention?.Pause is { } pause)
                    await pause.End.WaitAsync(pause.Limit, cancellationToken).ConfigureAwait(false);
                if (waiter is null && rejectedProposal is null) // a retry overtakes paused writes, which may be older than a transaction that was never sent
                    await driver.Writer.WaitForPausedCallsAsync(cancellationToken).ConfigureAwait(false);
                var needsTurn = driver.Contention.NeedsTurn(conflictCount + 1);
                if (needsTurn && function is not null)
                    driver.Contention.OnRetrying(function);
                if (waiter is not null && (waiter.TakesTurns == needsTurn || proposal.Conditions.Length == 0))
                    continue;

                // Without turns, queue on the contended key, or else on a key whose read is outdated, or else on the first key that was read.
                // A condition's From is the key that was read, or the start of the range.
                JoinQueue(needsTurn ? ContentionManager.TurnQueueKey : contention?.Key ?? FindStaleKey(proposal) ?? proposal.Conditions[0].From);
            }
        }
        finally
        {
            state = null;
            if (waiter is not null)
                driver.Contention.LeaveQueue(waiter);
            driver.RecordTransaction(context.Now - (deadline - writeTimeout));
        }

        [MethodImpl(MethodImplOptions.NoInlining)]
        (Proposal, ExceptionDispatchInfo?) Attempt(uint conflictCount)
        {
            if (state is null && context.Policy.RepeatsFunctions)
                RunAttempt(transaction, conflictCount);
            (state, var proposal, var error) = RunAttempt(transaction, conflictCount);
            return (proposal, error);
        }

        [MethodImpl(MethodImplOptions.NoInlining)]
        bool HasStateChanged() => Instance.State.Revision != state?.Revision;

        [MethodImpl(MethodImplOptions.NoInlining)]
        (byte[] Key, ContentionManager.Pause? Pause)? FindContendedKey(Proposal proposal) =>
            driver.Contention.FindContendedKey(state!, proposal, waiter); // an attempt has set the state

        [MethodImpl(MethodImplOptions.NoInlining)]
        bool NeedsCommit(Proposal proposal) => NeedsLogEntry(state!, proposal, rejectedProposal); // an attempt has set the state

        // Returns the committed revision, or null after a conflict.
        [MethodImpl(MethodImplOptions.NoInlining)]
        ValueTask<ulong?> CommitAttemptAsync(Proposal proposal, CancellationToken historyDiscarded)
        {
            var readState = state!; // an attempt precedes each commit
            return waiter is null
                ? CommitAsync(proposal, chain: null, GetRemainingTime(), historyDiscarded, cancellationToken)
                : CommitQueuedAsync(waiter, readState, proposal, GetRemainingTime(), historyDiscarded, cancellationToken);
        }

        void JoinQueue(byte[] key)
        {
            var formerWaiter = waiter; // the head of its queue, so no other chain can contain the transaction
            waiter = driver.Contention.JoinQueue(key, formerWaiter?.Attempt ?? CreateChainedAttempt(transaction, cancellationToken), cancellationToken);
            if (formerWaiter is not null)
                driver.Contention.LeaveQueue(formerWaiter);
        }

        TimeSpan GetRemainingTime() => new(Math.Max(0, (deadline - context.Now).Ticks));

        async ValueTask EnsureCurrentAsync()
        {
            throwIfDisposed();

            // The read barrier waits until the replica has caught up with the leader. If the table is unavailable, submit an empty write
            // instead. The call then waits or fails exactly as a real write would.
            if (Instance.Group.IsOnline && !view.IsMigrating)
                await Instance.ReadBarrier.WaitAsync(GetRemainingTime(), cancellationToken).ConfigureAwait(false);
            else
                await CommitAsync(new Proposal([], []), GetRemainingTime(), cancellationToken).ConfigureAwait(false);
            isCurrent = true;
        }
    }

    // A deferred transaction would overtake the calls that are paused now. A test that repeats functions needs their first attempts.
    private bool MayDefer() =>
        driver.IsDatabase && Instance.Group.IsOnline && !view.IsMigrating && !driver.Writer.HasPausedCalls && !context.Policy.RepeatsFunctions;

    /// <inheritdoc cref="TableWriter.SubmitAsync" path="/summary"/>
    /// <remarks>The proposal's keys must not have the prefix of a database's table yet.</remarks>
    public ValueTask<ulong?> CommitAsync(Proposal proposal, TimeSpan timeout, CancellationToken cancellationToken) =>
        CommitAsync(WireKey.Prefix(view.TableId, proposal), chain: null, timeout, driver.HistoryDiscarded, cancellationToken);

    // A chain, if given, commits several local transactions in one round trip. historyDiscarded is canceled when the table's Raft log is
    // replaced by an unrelated log, which invalidates the revisions read earlier.
    private ValueTask<ulong?> CommitAsync(
        Proposal proposal, TransactionChain? chain, TimeSpan timeout, CancellationToken historyDiscarded, CancellationToken cancellationToken)
    {
        throwIfDisposed();
        cancellationToken.ThrowIfCancellationRequested();
        if (view.MigrationGate is { IsOpen: false } gate) // writes wait until a migration into this table has finished
            return gate.RunWhenOpenAsync(default(Groups.Unit), Submit, timeout, cancellationToken);
        return Submit();

        ValueTask<ulong?> Submit() => (view as DatabaseView)?.CheckWrites(proposal) is { } refusal ? ValueTask.FromException<ulong?>(refusal) : Admit();

        // Reserves quota, then submits. If the upper bound (bytes) does not fit, getGrowth also takes the existing rows into account.
        ValueTask<ulong?> Admit() => Instance.Group.Quota.AdmitAsync(
            bytes: driver.EstimateGrowth(proposal, isExact: false),
            state: (Driver: driver, proposal, chain, timeout, historyDiscarded, cancellationToken),
            submit: static call =>
                call.Driver.Writer.SubmitAsync(call.proposal, call.chain, call.timeout, call.historyDiscarded, call.cancellationToken),
            getGrowth: static call => call.Driver.EstimateGrowth(call.proposal, isExact: true),
            getReserve: static call => call.Driver.Outbox.GetReserve(call.proposal));
    }

    /// <summary>
    /// Runs the function once. An exception is captured instead of thrown, because stale data may have caused it. The caller rethrows it
    /// after the reads have been validated. In a chain, <paramref name="pending"/> includes the earlier transactions' uncommitted writes.
    /// </summary>
    private (TableState State, Proposal Proposal, ExceptionDispatchInfo? Error) RunAttempt(
        Action<TransactionAttempt> function, uint conflictCount, RowOverlay? pending = null)
    {
        var state = pending?.CommittedState ?? TableState.FromPublishedState(Instance.ReadState());
        var (attempt, failure) = RunChecked(function, state, pending);
        var proposal = attempt.Close(conflictCount, hasFailed: failure is not null);
        if (attempt.FindNearLimit() is var (amount, limit, unit))
            driver.WarnNearLimit(amount, limit, unit);
        return (state, proposal, failure);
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
        return proposal.Writes.Length > 0 || (state.NextExpiry <= QuorumTimeMs && Array.Exists(proposal.Conditions, HasUncheckedOverdueRow));

        bool HasUncheckedOverdueRow(ReadCondition read)
        {
            var id = state.GetId(read.From);
            var index = state.FindIndexDefinition(id);
            return state.GetTree(id).GetOverdueRows(state.RemovePrefix(read), QuorumTimeMs)
                .Any(row => !WasJustChecked(WireKey.Prefix(id, index is null ? row.KeyBytes : IndexEntry.Create(index, row).KeyBytes)));
        }

        bool WasJustChecked(byte[] wireKey) =>
            rejectedProposal is not null && Array.Exists(rejectedProposal.Conditions, condition => condition.Covers(wireKey));
    }

    private byte[]? FindStaleKey(Proposal proposal)
    {
        var state = TableState.FromPublishedState(Instance.State);
        return proposal.Conditions.Where(read => !state.Satisfies(read)).Select(static read => read.From).FirstOrDefault();
    }
}
