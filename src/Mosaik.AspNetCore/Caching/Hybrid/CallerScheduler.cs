using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// The scheduling context of a caller, such as an Orleans grain or a Blazor circuit. .NET's HybridCache starts the value factory in that
/// context, so this implementation must switch back to it after waiting for the other servers.
/// </summary>
internal readonly record struct CallerScheduler(TaskScheduler Scheduler, SynchronizationContext? Context)
{
    /// <summary>
    /// How long to wait for the caller's synchronization context before starting the factory on the thread pool instead. Without this
    /// fallback, a caller that waits synchronously for the result would deadlock.
    /// </summary>
    private static readonly TimeSpan MaxContextDelay = TimeSpan.FromSeconds(1);

    /// <summary>
    /// How long to wait for the caller's task scheduler. This delay is longer, because an Orleans grain may just be busy, and its factory
    /// may fail if it runs outside the grain's scheduler.
    /// </summary>
    private static readonly TimeSpan MaxSchedulerDelay = TimeSpan.FromSeconds(5);

    public async ValueTask<T> RunAsync<T>(Func<ValueTask<T>> factory, Action<TimeSpan>? onBlocked = null)
    {
        var needsScheduler = Scheduler != TaskScheduler.Default && Scheduler != TaskScheduler.Current;
        if (!needsScheduler && (Context is null || Context == SynchronizationContext.Current))
            return await factory().ConfigureAwait(false);

        // The caller's context and a fallback timer race to call StartOnce. Only the timer passes true (isBlocked) as the callback's state.
        var factoryStarted = new Completion<Task<T>>();
        var startCount = 0;
        var delay = needsScheduler ? MaxSchedulerDelay : MaxContextDelay;
#pragma warning disable VSTHRD001 // the timer prevents the deadlock that this rule is about
        if (needsScheduler)
            _ = Task.Factory.StartNew(StartOnce, state: false, CancellationToken.None, TaskCreationOptions.DenyChildAttach, Scheduler);
        else
            Context?.Post(StartOnce, state: false);
#pragma warning restore VSTHRD001
        await using var timer = TimeProvider.System.CreateTimer(StartOnce, state: true, delay, Timeout.InfiniteTimeSpan).ConfigureAwait(false);
        var factoryTask = await factoryStarted.WaitAsync().ConfigureAwait(false);
        return await factoryTask.ConfigureAwait(false);

        async Task<T> InvokeAsync(object? isBlocked)
        {
            if (isBlocked is true)
                onBlocked?.Invoke(delay);
            return await factory().ConfigureAwait(false);
        }

        void StartOnce(object? isBlocked)
        {
            if (Interlocked.Increment(ref startCount) == 1)
                factoryStarted.TrySetResult(InvokeAsync(isBlocked));
        }
    }
}
