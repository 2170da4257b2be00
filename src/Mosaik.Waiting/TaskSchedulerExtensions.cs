using System.ComponentModel;
using System.Runtime.CompilerServices;

namespace Mosaik.Waiting;

/// <summary>
/// Starts async loops that stay on a given scheduler and do not capture the caller's execution context (see
/// <see cref="CallerContext"/>). On the default scheduler, the loops continue while the thread pool is starved.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class TaskSchedulerExtensions
{
    /// <summary>
    /// HideScheduler keeps all awaits on a single-threaded scheduler, whether or not they capture the context. Without it,
    /// <see cref="TaskScheduler.Current"/> is not the default, and the runtime queues <c>ConfigureAwait(false)</c> continuations to the
    /// thread pool instead of running them inline.
    /// </summary>
    internal const TaskCreationOptions Options =
        TaskCreationOptions.DenyChildAttach | TaskCreationOptions.HideScheduler;

    /// <summary>
    /// Starts an async method on a scheduler. The method stays on that scheduler as long as it awaits only
    /// <see cref="Mailbox{T}"/>, <see cref="Signal"/>, <see cref="Completion{T}"/>, timers of its time provider, and
    /// async methods that do the same. Inside the method, <see cref="TaskScheduler.Current"/> is the default scheduler,
    /// so new tasks must specify their scheduler explicitly.
    /// </summary>
    /// <param name="scheduler">The scheduler to run the method on.</param>
    /// <param name="body">The method.</param>
    /// <returns>A task that represents the method. The caller must await it.</returns>
    public static Task Start(this TaskScheduler scheduler, Func<Task> body)
    {
        ArgumentNullException.ThrowIfNull(scheduler);
        return Launch(ForNodeWork(scheduler), IsForApplication(scheduler) ? () => RunThenLeaveStandbyAsync(body) : body).Unwrap();
    }

    /// <summary>Starts an async method that returns a result on a scheduler, like the non-generic overload.</summary>
    /// <typeparam name="T">The type of the result.</typeparam>
    /// <param name="scheduler">The scheduler to run the method on.</param>
    /// <param name="body">The method.</param>
    /// <returns>A task that represents the method. The caller must await it.</returns>
    public static Task<T> Start<T>(this TaskScheduler scheduler, Func<Task<T>> body)
    {
        ArgumentNullException.ThrowIfNull(scheduler);
        return Launch(ForNodeWork(scheduler), IsForApplication(scheduler) ? () => RunThenLeaveStandbyAsync(body) : body).Unwrap();
    }

    /// <summary>
    /// Starts an async method without returning a task. The method must not throw, and must report its own completion.
    /// </summary>
    /// <param name="scheduler">The scheduler to run the method on.</param>
    /// <param name="body">The method.</param>
    public static void Post(this TaskScheduler scheduler, Func<Task> body)
    {
        ArgumentNullException.ThrowIfNull(scheduler);
        _ = Launch(ForNodeWork(scheduler), body);
    }

    /// <summary>Starts an async method that calls the application. Unlike <see cref="NodeWork"/>, it waits while the thread pool is starved.</summary>
    internal static Task StartForApplication(this TaskScheduler scheduler, Func<Task> body) => Launch(scheduler, body).Unwrap();

    private static TaskScheduler ForNodeWork(TaskScheduler scheduler) => scheduler == TaskScheduler.Default ? NodeScheduler.Instance : scheduler;

    /// <summary>Whether the application may await the task. A task runs its continuation on the thread that completes it.</summary>
    private static bool IsForApplication(TaskScheduler scheduler) => scheduler == TaskScheduler.Default && !NodeWork.IsCurrent;

    private static async Task RunThenLeaveStandbyAsync(Func<Task> body)
    {
        try
        {
            await body().ConfigureAwait(false);
        }
        finally
        {
            await LeaveStandby();
        }
    }

    private static async Task<T> RunThenLeaveStandbyAsync<T>(Func<Task<T>> body)
    {
        try
        {
            return await body().ConfigureAwait(false);
        }
        finally
        {
            await LeaveStandby();
        }
    }

    private static ConfiguredTaskAwaitable LeaveStandby() =>
        Task.CompletedTask.ConfigureAwait(StandbyThread.IsCurrent ? ConfigureAwaitOptions.ForceYielding : ConfigureAwaitOptions.None);

    private static Task<T> Launch<T>(TaskScheduler scheduler, Func<T> body)
    {
        Task<T> task;
        using (CallerContext.Leave())
            task = Task.Factory.StartNew(body, CancellationToken.None, Options, scheduler);
        return task;
    }
}
