using Mosaik.Networking.Driver;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver.Outbox;

// Limits the waits of job control, whose caller may have a transaction that blocks all writes to the outbox, as every SQLite transaction does.
// The call must therefore not depend on its last acknowledgement, or on a forwarder that waits for the lock. The queue's receipt is
// enough to keep the rows from being enqueued again.
internal sealed partial class OutboxLane
{
    // How long job control waits for a step that only saves work.
    private static readonly TimeSpan OptionalStepTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>Awaits a step that the call needs, with a time limit if the caller may hold a lock of the outbox.</summary>
    private async ValueTask<T> RequireAsync<T>(JobDriver queue, Task<T> step, bool mayHoldLock, CancellationToken token) =>
        !mayHoldLock || await WaitOrAbandonAsync(step, queue.Options.WriteTimeout, token).ConfigureAwait(false)
            ? await step.ConfigureAwait(false)
            : throw new TimeoutException(
                $"A job of the work queue \"{queue.Name}\" was not canceled, because the outbox of {store.Name} was locked or slow for the queue's "
                + "WriteTimeout. Inside a transaction, call db.Cancel instead of CancelAsync, or repeat the call after the commit.");

    private async ValueTask<IDisposable?> TryTakeTurnAsync(CancellationToken token)
    {
        using var deadline = new Deadline(context.TimeProvider, OptionalStepTimeout, "Waiting for the forwarder", cancellationToken: token);
        try
        {
            return await _senders.WaitAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsExpired)
        {
            return null; // the queue accepts only one of two concurrent batches
        }
    }

    /// <summary>Returns whether a step has completed in time. SQLite ignores cancellation while it waits for a lock, so a late step continues.</summary>
    private async ValueTask<bool> WaitOrAbandonAsync(Task step, TimeSpan timeout, CancellationToken token)
    {
        // The forwarder repeats a failed step, and reports its error.
        context.Scheduler.Post(async () => await step.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing));
        await step.WaitAsync(timeout, context.TimeProvider, token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        token.ThrowIfCancellationRequested();
        return step.IsCompleted;
    }
}
