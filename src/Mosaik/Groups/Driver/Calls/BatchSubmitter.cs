using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Resubmits rolled-back writes in batches, for a collection merge or for command re-execution. A failed batch is rebuilt rather than
/// resent, because the contents of a batch depend on the group's current state.
/// </summary>
internal abstract class BatchSubmitter
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100);

    public static Task<BatchOutcome> NotSubmitted { get; } = Task.FromResult(BatchOutcome.NotSubmitted);

    /// <summary>Whether all work is done. Read on the group's event loop.</summary>
    protected abstract bool IsFinished { get; }

    /// <summary>Runs until no work is left. Returns false if the group stops first.</summary>
    public async Task<bool> RunAsync(GroupLoop loop, GroupsContext context)
    {
        var retryTimer = new Signal(context.Scheduler, context.TimeProvider);
        var (isFinished, outcome) = (false, BatchOutcome.NotSubmitted);
        var batch = NotSubmitted;
        while (await loop.RunAsync(Step).ConfigureAwait(false))
        {
            if (isFinished)
                return true;
            outcome = await batch.ConfigureAwait(false);
            if (outcome != BatchOutcome.Executed)
                await retryTimer.WaitAsync(RetryDelay).ConfigureAwait(false);
        }

        return false;

        void Step()
        {
            OnBatchCompleted(outcome);
            isFinished = IsFinished;
            batch = isFinished ? NotSubmitted : TrySubmit();
        }
    }

    /// <summary>
    /// Submits the next batch, or returns <see cref="NotSubmitted"/> if no batch can be submitted yet. Runs on the group's loop.
    /// </summary>
    protected abstract Task<BatchOutcome> TrySubmit();

    /// <summary>Handles the outcome of the last <see cref="TrySubmit"/> on the group's loop.</summary>
    protected abstract void OnBatchCompleted(BatchOutcome outcome);
}

/// <summary>The outcome of one attempt by a <see cref="BatchSubmitter"/> to submit a batch.</summary>
internal enum BatchOutcome
{
    NotSubmitted,
    Executed,
    Failed,
    TooLarge,
}
