using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;
using Mosaik.Groups.Driver;
using Mosaik.Waiting;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>Tracks the disk jobs that a group's loop has started. A hung disk keeps the group offline, but never prevents leaving it.</summary>
/// <param name="context">The group's context.</param>
/// <param name="workers">The threads that run the jobs.</param>
/// <param name="isLeaving">Whether the application is leaving the group.</param>
internal sealed class DiskJobs(GroupContext context, DiskWorkers workers, Func<bool> isLeaving)
{
    /// <summary>How long a group that is being left waits for a disk that completes nothing.</summary>
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentQueue<DiskJob> _done = new();
    private readonly Signal _finished = new(context.Scheduler, context.TimeProvider);
    private TimeSpan? _waitingSince;
    private int _running;

    public bool IsIdle => _running == 0;

    /// <summary>Is called on the loop for each job that has completed.</summary>
    public Action<DiskJob>? Completed { get; set; }

    /// <summary>Starts a job. The loop is woken when it has completed.</summary>
    public void Start(DiskJob job)
    {
        _running++;
        workers.Start(job, OnDone);
    }

    /// <summary>Marks the jobs that have completed.</summary>
    public void ProcessCompleted()
    {
        for (; _done.TryDequeue(out var job); _running--)
        {
            job.IsDone = true;
            _waitingSince = null;
            Completed?.Invoke(job);
        }
    }

    /// <summary>Runs a job between two steps of the loop, and rethrows its exception.</summary>
    /// <exception cref="DiskHangsException">The group is being left, and the disk does not respond.</exception>
    public async Task RunAsync(Action body, bool opensGroup = false)
    {
        var job = new DiskJob(body) { OpensGroup = opensGroup };
        Start(job);
        for (ProcessCompleted(); !job.IsDone; ProcessCompleted())
            await WaitAsync(Timeout.InfiniteTimeSpan).ConfigureAwait(false);
        if (job.Error is { } error)
            ExceptionDispatchInfo.Throw(error);
    }

    /// <summary>Waits for a task that depends on the disk.</summary>
    /// <exception cref="DiskHangsException">The group is being left, and the disk does not respond.</exception>
    public async Task WaitForAsync(Task task, bool isClosing = false)
    {
        if (!task.IsCompleted)
            _ = task.ContinueWith(_ => context.Loop.Wake(), CancellationToken.None, TaskContinuationOptions.None, context.Scheduler);
        while (!task.IsCompleted)
            await WaitAsync(Timeout.InfiniteTimeSpan, isClosing).ConfigureAwait(false);
        await task.ConfigureAwait(false);
    }

    /// <summary>Waits until the loop is woken.</summary>
    /// <exception cref="DiskHangsException">The group is being left, and the disk does not respond.</exception>
    public async ValueTask WaitAsync(TimeSpan timeout, bool isClosing = false)
    {
        if (isClosing || isLeaving())
        {
            var remaining = (_waitingSince ??= context.Now) + ShutdownTimeout - context.Now;
            if (remaining <= TimeSpan.Zero)
                throw new DiskHangsException();
            timeout = timeout == Timeout.InfiniteTimeSpan || remaining < timeout ? remaining : timeout;
        }

        await context.Loop.WaitAsync(timeout).ConfigureAwait(false);
    }

    /// <summary>After the loop has ended: waits for the remaining jobs, however long they take.</summary>
    public async Task DrainAsync()
    {
        for (ProcessCompleted(); !IsIdle; ProcessCompleted())
            await _finished.WaitAsync(Timeout.InfiniteTimeSpan).ConfigureAwait(false);
    }

    private void OnDone(DiskJob job)
    {
        _done.Enqueue(job);
        _finished.Set();
        context.Loop.Wake();
    }
}
