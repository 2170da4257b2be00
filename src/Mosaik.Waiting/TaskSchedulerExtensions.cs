using System.Runtime.CompilerServices;

namespace Mosaik.Waiting;

/// <summary>
/// Starts async methods on a given scheduler, without capturing the caller's execution context (see <see cref="CallerContext"/>). On the
/// default scheduler, the methods are marked as Mosaik's internal work (<see cref="NodeWork"/>), which moves to a dedicated standby thread
/// while the thread pool is starved.
/// </summary>
internal static class TaskSchedulerExtensions
{
    /// <summary>
    /// HideScheduler makes <see cref="TaskScheduler.Current"/> return the default scheduler inside the task. The runtime then runs
    /// <c>ConfigureAwait(false)</c> continuations inline, so they stay on a custom scheduler's thread. Without this option, the runtime
    /// would queue them to the thread pool.
    /// </summary>
    internal const TaskCreationOptions Options =
        TaskCreationOptions.DenyChildAttach | TaskCreationOptions.HideScheduler;

    /// <summary>
    /// Starts an async method on a scheduler. The method stays on that scheduler as long as it awaits, directly or indirectly, only
    /// <see cref="Mailbox{T}"/>, <see cref="Signal"/>, <see cref="Completion{T}"/> and its time provider's timers. Inside the method,
    /// <see cref="TaskScheduler.Current"/> is the default scheduler, so new tasks must specify their scheduler explicitly.
    /// </summary>
    /// <param name="scheduler">The scheduler to run the method on.</param>
    /// <param name="body">The method.</param>
    /// <returns>A task that represents the method. The caller must await it.</returns>
    public static Task Start(this TaskScheduler scheduler, Func<Task> body)
    {
        var method = MustCompleteOnThreadPool(scheduler) ? () => RunAndCompleteOnThreadPoolAsync(body) : body;
        return StartWithoutContext(GetNodeWorkScheduler(scheduler), method).Unwrap();
    }

    /// <summary>Starts an async method on a scheduler and returns the method's result. Otherwise the same as the non-generic overload.</summary>
    /// <typeparam name="T">The type of the result.</typeparam>
    /// <param name="scheduler">The scheduler to run the method on.</param>
    /// <param name="body">The method.</param>
    /// <returns>A task that represents the method. The caller must await it.</returns>
    public static Task<T> Start<T>(this TaskScheduler scheduler, Func<Task<T>> body)
    {
        var method = MustCompleteOnThreadPool(scheduler) ? () => RunAndCompleteOnThreadPoolAsync(body) : body;
        return StartWithoutContext(GetNodeWorkScheduler(scheduler), method).Unwrap();
    }

    /// <summary>
    /// Starts an async method in fire-and-forget mode. No task is returned, so the method must not throw and must signal its own
    /// completion.
    /// </summary>
    /// <param name="scheduler">The scheduler to run the method on.</param>
    /// <param name="body">The method.</param>
    public static void Post(this TaskScheduler scheduler, Func<Task> body) => _ = StartWithoutContext(GetNodeWorkScheduler(scheduler), body);

    /// <summary>
    /// Starts an async method that runs application code. The method never moves to the standby thread, so thread pool starvation delays
    /// it.
    /// </summary>
    internal static Task StartApplicationCode(this TaskScheduler scheduler, Func<Task> body) => StartWithoutContext(scheduler, body).Unwrap();

    private static TaskScheduler GetNodeWorkScheduler(TaskScheduler scheduler) => scheduler == TaskScheduler.Default ? NodeScheduler.Instance : scheduler;

    /// <summary>
    /// Whether the task must not complete on the standby thread. This is the case if the caller is application code, because the caller's
    /// continuation runs on the thread that completes the task.
    /// </summary>
    private static bool MustCompleteOnThreadPool(TaskScheduler scheduler) => scheduler == TaskScheduler.Default && !NodeWork.IsCurrent;

    private static async Task RunAndCompleteOnThreadPoolAsync(Func<Task> body)
    {
        try
        {
            await body().ConfigureAwait(false);
        }
        finally
        {
            await YieldIfOnStandbyThread();
        }
    }

    private static async Task<T> RunAndCompleteOnThreadPoolAsync<T>(Func<Task<T>> body)
    {
        try
        {
            return await body().ConfigureAwait(false);
        }
        finally
        {
            await YieldIfOnStandbyThread();
        }
    }

    private static ConfiguredTaskAwaitable YieldIfOnStandbyThread() =>
        Task.CompletedTask.ConfigureAwait(StandbyThread.IsCurrent ? ConfigureAwaitOptions.ForceYielding : ConfigureAwaitOptions.None);

    private static Task<T> StartWithoutContext<T>(TaskScheduler scheduler, Func<T> body)
    {
        Task<T> task;
        using (CallerContext.Leave())
            task = Task.Factory.StartNew(body, CancellationToken.None, Options, scheduler);
        return task;
    }
}
