using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// Where a call was made, such as in an Orleans grain or a Blazor circuit. .NET's implementation starts the value factory there, so this one
/// has to return there after it has waited for the other servers.
/// </summary>
internal readonly record struct CallerScheduler(TaskScheduler Scheduler, SynchronizationContext? Context)
{
    /// <summary>A caller that blocks its context on the result would otherwise deadlock.</summary>
    private static readonly TimeSpan MaxContextDelay = TimeSpan.FromSeconds(1);

    public async ValueTask<T> RunAsync<T>(Func<ValueTask<T>> factory)
    {
        if (Scheduler != TaskScheduler.Default && Scheduler != TaskScheduler.Current)
            return await Task.Factory.StartNew(InvokeAsync, CancellationToken.None, TaskCreationOptions.DenyChildAttach, Scheduler).Unwrap().ConfigureAwait(false);
        if (Context is null || Context == SynchronizationContext.Current)
            return await factory().ConfigureAwait(false);

        var (started, starts) = (new Completion<Task<T>>(), 0);
#pragma warning disable VSTHRD001 // the timer prevents the deadlock that this rule is about
        Context.Post(StartOnce, null);
#pragma warning restore VSTHRD001
        await using var fallback = TimeProvider.System.CreateTimer(StartOnce, null, MaxContextDelay, Timeout.InfiniteTimeSpan).ConfigureAwait(false);
        return await (await started.WaitAsync().ConfigureAwait(false)).ConfigureAwait(false);

        async Task<T> InvokeAsync() => await factory().ConfigureAwait(false);

        void StartOnce(object? state)
        {
            if (Interlocked.Increment(ref starts) == 1)
                started.TrySetResult(InvokeAsync());
        }
    }
}
