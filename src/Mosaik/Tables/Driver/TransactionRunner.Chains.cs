using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

// Runs and commits the chains that the scheduler selects. For example, three increments of a counter at 5 become the chain 5→6, 6→7, 7→8.
internal sealed partial class TransactionRunner
{
    /// <summary>Commits an attempt, together with the transactions that can join it. Returns the attempt's revision, or null after a conflict.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ValueTask<ulong?> CommitAttemptAsync(Call call, Proposal proposal, CancellationToken historyDiscarded)
    {
        SchedulerCore.Round? round = null;
        if (call is { Queue: not null, State: { } state })
        {
            call.CancellationToken.ThrowIfCancellationRequested();
            using var scope = driver.Scheduler.Enter(out var core);
            round = core.BeginRound(call, state, proposal, Math.Min(maxCommandBytes, TableWriter.MaxBatchBytes), driver.Writer.LastCommitLatency, context.Now);
            proposal = proposal with { Marker = core.EndTurn(call) };
        }

        if (round is null || !TryFillChain(round))
            return CommitAsync(proposal, chain: null, GetRemainingTime(call), historyDiscarded, call.CancellationToken);

        // The round outlives a canceled head. Its other members would otherwise run again, and could commit twice.
        var outcome = new Completion<ulong?>(context.Scheduler);
        _ = RunRoundAsync(round, proposal, outcome, historyDiscarded); // reports every exception to the callers
        return outcome.WaitAsync(call.CancellationToken);
    }

    private async Task RunRoundAsync(SchedulerCore.Round round, Proposal first, Completion<ulong?> outcome, CancellationToken historyDiscarded)
    {
        var (chain, members, head) = (round.Chain, round.Members, (Call)round.Members[0]);
        var settledCount = members.Count; // after an exception, the chain may have been applied
        try
        {
            var isDecided = await TryCommitChainAsync(round, first, GetRemainingTime(head), historyDiscarded).ConfigureAwait(false);
            for (settledCount = 0; settledCount < members.Count && chain.GetRevision(settledCount) is { } revision; settledCount++)
                ((Call)members[settledCount]).Revision = revision;
            if (chain.Duplicate is { } refusal)
                ((Call)members[settledCount++]).Error = driver.CreateRefusal(refusal.Outcome);
            if (!isDecided)
                head.Revision = await CommitAsync(first, chain: null, GetRemainingTime(head), historyDiscarded, head.CancellationToken).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            if (error is CollectionOfflineException { Outcome: OfflineOutcome.NotSubmitted } or ObjectDisposedException)
                settledCount = 0;
            for (var i = 0; i < Math.Max(1, settledCount); i++)
                ((Call)members[i]).Error = error;
        }

        using var scope = driver.Scheduler.Enter(out var core);
        core.EndRound(round, settledCount);
        _ = head.Error is { } headError ? outcome.TrySetException(headError) : outcome.TrySetResult(head.Revision);
    }

    /// <summary>Returns false, and ends the round, if no transaction has joined the head.</summary>
    private bool TryFillChain(SchedulerCore.Round round)
    {
        var hasLinks = false;
        try
        {
            while (TakeCandidate() is Call candidate)
            {
                var proposal = candidate.Runner.RunInChain(candidate, round.Chain.Pending);
                var maySubmit = proposal is not null && MaySubmit(proposal) && !driver.Outbox.NeedsActivation(proposal);
                using (driver.Scheduler.Enter(out var core))
                    core.Offer(round, maySubmit ? proposal : null, context.Now);
            }

            return hasLinks = round.Members.Count > 1;
        }
        finally
        {
            using var scope = driver.Scheduler.Enter(out var core);
            if (!hasLinks)
                core.EndRound(round, settledCount: 0);
        }

        ScheduledTransaction? TakeCandidate()
        {
            using (driver.Scheduler.Enter(out _))
                return SchedulerCore.TakeCandidate(round, context.Now);
        }
    }

    /// <summary>Runs a waiting transaction in its caller's execution context. Returns null if the attempt cannot be submitted.</summary>
    private Proposal? RunInChain(Call call, RowOverlay pending)
    {
        Proposal? proposal = null;
        try
        {
            if (call.CallerContext is not null && !call.CancellationToken.IsCancellationRequested)
                ExecutionContext.Run(call.CallerContext, _ => proposal = RunAttempt(call, pending).Proposal, state: null);
        }
        catch (TableLimitException)
        {
            // The transaction runs again when it reaches the head of the queue, and its caller then gets the exception.
        }

        return call.CancellationToken.IsCancellationRequested || proposal is null || !MaySubmit(proposal) ? null : proposal;
    }

    /// <summary>Returns false if the chain has failed, although its first transaction could commit alone.</summary>
    private async ValueTask<bool> TryCommitChainAsync(SchedulerCore.Round round, Proposal first, TimeSpan timeout, CancellationToken historyDiscarded)
    {
        // CommitAsync sends the chain. It uses the combined proposal only for checks such as size limits and quotas.
        var parts = round.Chain.CreateProposals();
        var combined = first with { Conditions = [.. parts.SelectMany(static part => part.Conditions)], Writes = [.. parts.SelectMany(static part => part.Writes)] };
        round.Chain.IsAnyTransactionCanceled = () => round.Members.Exists(static member => ((Call)member).CancellationToken.IsCancellationRequested);
        try
        {
            if (await CommitAsync(combined, round.Chain, timeout, historyDiscarded, CancellationToken.None).ConfigureAwait(false) is null)
                return round.Chain.Duplicate is not null || FindStaleKey(first) is not null;
            driver.Outbox.OnCommitted(combined); // forwards any jobs that the transactions have enqueued
            return true;
        }
        catch (QuotaExceededException)
        {
            return false; // the estimate for a chain counts the hot row once per transaction
        }
    }

    // The transactions of a chain can belong to different handles, and a refusal by any of them would fail the whole chain.
    private bool MaySubmit(Proposal proposal) => view.MigrationGate is not { IsOpen: false } && (view as DatabaseView)?.CheckWrites(proposal) is null;
}
