using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Executes rolled-back work in batches, for a merge or for re-execution. A failed batch is not retried as it was, because the next one
/// depends on the state that the group has by then.
/// </summary>
internal abstract class BatchSubmitter
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(100);

    public static Task<BatchOutcome> NotSubmitted { get; } = Task.FromResult(BatchOutcome.NotSubmitted);

    /// <summary>Whether no work is left. It is read on the group's loop.</summary>
    protected abstract bool IsFinished { get; }

    /// <summary>Runs until no work is left. Returns false if the group stops first.</summary>
    public async Task<bool> RunAsync(GroupLoop loop, GroupsContext context)
    {
        var pause = new Signal(context.Scheduler, context.TimeProvider);
        var (isFinished, outcome) = (false, BatchOutcome.NotSubmitted);
        var batch = NotSubmitted;
        while (await loop.InvokeAsync(Step).ConfigureAwait(false))
        {
            if (isFinished)
                return true;
            outcome = await batch.ConfigureAwait(false);
            if (outcome != BatchOutcome.Executed)
                await pause.WaitAsync(Pause).ConfigureAwait(false);
        }

        return false;

        bool Step()
        {
            OnBatchCompleted(outcome);
            isFinished = IsFinished;
            batch = isFinished ? NotSubmitted : TrySubmit();
            return true;
        }
    }

    /// <summary>Submits the next batch on the group's loop, or returns <see cref="NotSubmitted"/> if there is none yet.</summary>
    protected abstract Task<BatchOutcome> TrySubmit();

    /// <summary>Handles the outcome of the last <see cref="TrySubmit"/> on the group's loop.</summary>
    protected abstract void OnBatchCompleted(BatchOutcome outcome);
}

/// <summary>The outcome of one step of a <see cref="BatchSubmitter"/>.</summary>
internal enum BatchOutcome
{
    NotSubmitted,
    Executed,
    Failed,
    TooLarge,
}
