using Mosaik.Groups;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Collections;

// Transactions that conflict on a hot (contended) key wait in a local queue. The head of the queue runs the waiting transactions, each on
// the uncommitted result of the one before, and commits them in one round trip as a TransactionChain. Running a transaction yields a
// proposal: its reads and writes. A waiter that the chain does not commit stays queued, and runs again later.
public sealed partial class Table<TKey, TValue>
{
    /// <summary>
    /// Wraps a waiting transaction so that the head of its queue can run it, in the waiting caller's execution context. The wrapper returns
    /// null if the transaction exceeds a limit or was canceled.
    /// </summary>
    private Func<TableState, Proposal?> CreateChainedAttempt(Action<TableTransaction<TKey, TValue>> function, CancellationToken cancellationToken)
    {
        var caller = ExecutionContext.Capture();
        return state =>
        {
            Proposal? proposal = null;
            try
            {
                if (caller is not null && !cancellationToken.IsCancellationRequested)
                    ExecutionContext.Run(caller, _ => proposal = RunAttempt(function, conflictCount: 0, state).Proposal, null);
            }
            catch (TableLimitException)
            {
                // The transaction runs again when it reaches the head of the queue, and its caller then gets the exception.
            }

            return cancellationToken.IsCancellationRequested ? null : proposal;
        };
    }

    /// <summary>
    /// Commits the first transaction in a queue, together with as many of the following transactions as possible. Returns its revision, or
    /// null after a conflict. Each chained caller receives its own revision through <c>Waiter.Turn</c>.
    /// </summary>
    private ValueTask<ulong?> CommitQueuedAsync(
        ContentionManager.Waiter headWaiter, TableState state, Proposal proposal, TimeSpan timeout,
        CancellationToken historyDiscarded, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var chain = TransactionChain.Start(state, headWaiter.Key, proposal, Math.Min(_maxCommandBytes, TableWriter.MaxBatchBytes));
        var chainedWaiters = chain is null ? [] : AppendWaitersToChain(chain, headWaiter);
        if (chain is null || chainedWaiters.Count == 0)
            return CommitAsync(proposal, chain: null, timeout, historyDiscarded, cancellationToken);

        ContentionManager.Waiter[] callers = [headWaiter, .. chainedWaiters];
        chain.IsAnyTransactionCanceled = () => Array.Exists(callers, static caller => caller.IsCanceled);

        // The queue must not advance before the outcome is known, even if the first caller cancels. A chained transaction could otherwise
        // commit twice.
        _driver.Contention.Retain(headWaiter);
        var outcome = new Completion<ulong?>(_context.Scheduler);
        _ = CommitChainAsync(); // reports every exception to the callers
        return outcome.WaitAsync(cancellationToken);

        async Task CommitChainAsync()
        {
            try
            {
                outcome.TrySetResult(await CommitAllOrFirstAsync().ConfigureAwait(false));
                for (var i = 0; i < chainedWaiters.Count && chain.GetRevision(i + 1) is { } revision; i++)
                    chainedWaiters[i].Turn.TrySetResult(revision);
            }
            catch (Exception error)
            {
                outcome.TrySetException(error);
                var mayWaitersRetry = error is CollectionOfflineException { Outcome: OfflineOutcome.NotSubmitted }
                    or QuotaExceededException or ObjectDisposedException; // after any other error, the chain may have been applied
                if (!mayWaitersRetry)
                    chainedWaiters.ForEach(chainedWaiter => chainedWaiter.Turn.TrySetException(error));
            }
            finally
            {
                _driver.Contention.LeaveQueue(headWaiter);
            }
        }

        async ValueTask<ulong?> CommitAllOrFirstAsync()
        {
            try
            {
                // The chain's proposals are what is sent. The combined proposal stands for them in checks such as size limits and quotas.
                var chainedProposals = chain.CreateProposals();
                var combinedProposal = new Proposal(
                    [.. chainedProposals.SelectMany(static part => part.Conditions)], [.. chainedProposals.SelectMany(static part => part.Writes)]);
                var revision = await CommitAsync(combinedProposal, chain, timeout, historyDiscarded, CancellationToken.None).ConfigureAwait(false);
                if (revision is not null)
                    _driver.Outbox.OnCommitted(combinedProposal);

                // If the chain was rejected although the first transaction's reads are current, commit that transaction alone below.
                if (revision is not null || FindStaleKey(proposal) is not null)
                    return revision;
            }
            catch (QuotaExceededException)
            {
                // The estimate for a chain counts the hot row once per transaction, so the first transaction alone may still fit.
            }

            chainedWaiters.Clear();
            return await CommitAsync(proposal, chain: null, timeout, historyDiscarded, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Runs the waiting transactions in order, until one cannot join the chain. Returns the waiters that have joined.</summary>
    private List<ContentionManager.Waiter> AppendWaitersToChain(TransactionChain chain, ContentionManager.Waiter headWaiter) =>
        _driver.Contention.GetChainCandidates(headWaiter)
            .TakeWhile(waiter => waiter.Attempt(chain.GetPendingState()) is { } proposal && chain.TryAdd(proposal)).ToList();
}
