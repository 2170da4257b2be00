using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

// Commits several optimistic transactions on a hot (contended) key in one Raft round trip, instead of letting them conflict and retry.
// The transactions wait in a local queue, one Waiter each. Running a transaction yields a proposal: its reads (Conditions) and writes.
// The head of the queue runs the waiting transactions, each on the uncommitted result of the one before, and commits all proposals as one
// "chain". For example, three increments of a counter at 5 become the chain 5→6, 6→7, 7→8.
// A waiter that the chain does not commit stays queued, and runs again later.
internal sealed partial class TransactionRunner
{
    /// <summary>
    /// Wraps a waiting transaction so that the head of its queue can run it, in the waiting caller's execution context. The wrapper returns
    /// null if the transaction exceeds a limit, was canceled, or cannot be submitted through its own handle now.
    /// </summary>
    private Func<RowOverlay, Proposal?> CreateChainedAttempt(Action<TransactionAttempt> function, CancellationToken cancellationToken)
    {
        var callerContext = ExecutionContext.Capture();
        return pending =>
        {
            Proposal? proposal = null;
            try
            {
                if (callerContext is not null && !cancellationToken.IsCancellationRequested)
                    ExecutionContext.Run(callerContext, _ => proposal = RunAttempt(function, conflictCount: 0, pending).Proposal, state: null);
            }
            catch (TableLimitException)
            {
                // The transaction runs again when it reaches the head of the queue, and its caller then gets the exception.
            }

            return cancellationToken.IsCancellationRequested || proposal is null || !MaySubmit(proposal) ? null : proposal;
        };
    }

    /// <summary>
    /// Commits the head of a queue, together with as many of the following transactions as possible. Returns the head's revision, or null
    /// after a conflict. The other callers get their revisions through <c>Waiter.Turn</c>, the task that they await while queued.
    /// <paramref name="historyDiscarded"/> is canceled if the table's log is replaced, which invalidates the reads.
    /// </summary>
    private ValueTask<ulong?> CommitQueuedAsync(
        ContentionManager.Waiter headWaiter, TableState state, Proposal proposal, TimeSpan timeout,
        CancellationToken historyDiscarded, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var candidates = driver.Contention.GetChainCandidates(headWaiter);
        var chain = candidates.Length == 0 ? null : TransactionChain.Start(state, headWaiter.Key, proposal, Math.Min(maxCommandBytes, TableWriter.MaxBatchBytes));
        var chainedWaiters = chain is null ? [] : AppendWaitersToChain(chain, candidates, headWaiter, proposal.Conflicts);
        if (chain is null || chainedWaiters.Count == 0)
            return CommitAsync(proposal, chain: null, timeout, historyDiscarded, cancellationToken);

        ContentionManager.Waiter[] callers = [headWaiter, .. chainedWaiters];
        chain.IsAnyTransactionCanceled = () => Array.Exists(callers, static caller => caller.IsCanceled);

        // Keep the head in the queue until the outcome is known, even if its caller cancels. The next waiter would otherwise run its
        // transaction again, which could then commit twice.
        driver.Contention.Retain(headWaiter);
        var outcome = new Completion<ulong?>(context.Scheduler);
        _ = CommitChainAsync(); // reports every exception to the callers
        return outcome.WaitAsync(cancellationToken);

        async Task CommitChainAsync()
        {
            try
            {
                var headRevision = await CommitAllOrFirstAsync().ConfigureAwait(false);
                if (chain.Duplicate is var (index, refusal) && driver.CreateRefusal(refusal.Outcome) is { } duplicate)
                    (index == 0 ? outcome : callers[index].Turn).TrySetException(duplicate);
                outcome.TrySetResult(headRevision);
                for (var i = 0; i < chainedWaiters.Count; i++)
                {
                    if (chain.GetRevision(i + 1) is not { } revision) // position 0 is the head
                        break;
                    chainedWaiters[i].Turn.TrySetResult(revision);
                }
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
                driver.Contention.LeaveQueue(headWaiter);
            }
        }

        async ValueTask<ulong?> CommitAllOrFirstAsync()
        {
            try
            {
                // CommitAsync sends the chain. It uses the combined proposal only for checks such as size limits and quotas.
                var chainedProposals = chain.CreateProposals();
                var combinedProposal = new Proposal(
                    [.. chainedProposals.SelectMany(static part => part.Conditions)], [.. chainedProposals.SelectMany(static part => part.Writes)],
                    proposal.Conflicts);
                var revision = await CommitAsync(combinedProposal, chain, timeout, historyDiscarded, CancellationToken.None).ConfigureAwait(false);
                if (revision is not null)
                {
                    driver.Outbox.OnCommitted(combinedProposal); // forwards any jobs that the transactions have enqueued
                    return revision;
                }

                if (chain.Duplicate is not null || FindStaleKey(proposal) is not null)
                    return null; // the first transaction has a duplicate or a conflict itself, so it would also fail alone
            }
            catch (QuotaExceededException)
            {
                // The estimate for a chain counts the hot row once per transaction, so the first transaction alone may still fit.
            }

            // The chain was rejected, so commit the first transaction alone.
            chainedWaiters.Clear();
            return await CommitAsync(proposal, chain: null, timeout, historyDiscarded, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Runs the waiting transactions in order, as long as they can join the chain. Returns the waiters that have joined.</summary>
    private List<ContentionManager.Waiter> AppendWaitersToChain(
        TransactionChain chain, ContentionManager.Waiter[] candidates, ContentionManager.Waiter headWaiter, uint headConflicts)
    {
        List<ContentionManager.Waiter> chainedWaiters = [];
        var skippedCount = 0;
        foreach (var waiter in candidates)
        {
            if (waiter.Attempt(chain.Pending) is not { } proposal)
                break;
            if (proposal.Writes.Length == 0 && waiter.TakesTurns)
                continue; // the transaction leaves the turn queue when it reaches the head
            if (!MaySubmit(proposal) || driver.Outbox.NeedsActivation(proposal)
                || (waiter.TakesTurns && driver.Contention.DisturbsStarvingTransaction(chain.Pending.CommittedState, proposal, headWaiter, headConflicts)))
                break;
            var isAppended = chain.TryAdd(proposal);
            driver.Contention.OnQueuedAttempt(waiter, proposal, chain.PendingReads);

            // A few readers of changed ranges must not make all later transactions miss the turn. Those readers lead the next chain.
            if (isAppended)
                chainedWaiters.Add(waiter);
            else if (!waiter.TakesTurns || !chain.ReadsPendingRange || skippedCount++ > chainedWaiters.Count / 2)
                break;
        }

        return chainedWaiters;
    }

    // The transactions of a chain can belong to different handles, and a refusal by any of them would fail the whole chain.
    private bool MaySubmit(Proposal proposal) => view.MigrationGate is not { IsOpen: false } && (view as DatabaseView)?.CheckWrites(proposal) is null;
}
