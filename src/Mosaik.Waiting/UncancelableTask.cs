namespace Mosaik.Waiting;

/// <summary>Awaits operations that ignore cancellation, such as DNS lookups on Linux.</summary>
internal static class UncancelableTask
{
    /// <summary>Waits for the task. On cancellation, throws immediately and discards the task's eventual outcome.</summary>
    public static async Task<T> WaitOrAbandonAsync<T>(this Task<T> work, CancellationToken cancellationToken)
    {
        try
        {
            return await work.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            if (!work.IsCompleted)
                _ = work.ContinueWith(static w => w.Exception, TaskScheduler.Default); // prevents an unobserved task exception
        }
    }
}
