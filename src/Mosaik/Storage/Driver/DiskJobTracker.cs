using System.Collections.Concurrent;
using System.Runtime.ExceptionServices;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Lets a Raft group's event loop run jobs on the disk threads, and wait for them. A hung disk keeps the group offline, but never blocks
/// shutdown.
/// </summary>
/// <remarks>
/// Waits are limited to <see cref="ShutdownTimeout"/> in two cases. <c>isLeaving</c> returns true once the application leaves the group.
/// A caller passes <c>isClosing</c> for a single wait, when it is closing the group's files.
/// </remarks>
internal sealed class DiskJobTracker(GroupContext context, DiskWorkers workers, Func<bool> isLeaving)
{
    /// <summary>How long shutdown waits for the next job to complete before it treats the disk as hung.</summary>
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentQueue<DiskJob> _completedJobs = new();
    private readonly Signal _completionSignal = new(context.Scheduler, context.TimeProvider); // for DrainAsync, which has no event loop to wake

    // Passed with each batch to the disk threads, which use it to serialize this group's fsyncs.
    private readonly Lock _flushLock = new();
    private Action<DiskJob>? _onJobCompleted;
    private TimeSpan? _shutdownWaitStartedAt;
    private int _runningCount;

    public bool IsIdle => _runningCount == 0;

    public Action<DiskJob>? CompletionCallback { get; set; }

    /// <summary>Starts a job. The event loop is woken when the job completes.</summary>
    public void Start(DiskJob job)
    {
        _runningCount++;
        job.RequiredLock = context.DirectoryLock;
        workers.Start(job, OnJobCompleted);
    }

    /// <summary>Starts a job that writes a batch, which may share its fsync with other groups.</summary>
    public DiskJob StartBatch(SharedFlusher flusher, GroupId group, JournalWriter writer, JournalJob.Batch batch)
    {
        var request = new BatchRequest(group, writer, batch, _flushLock, _onJobCompleted ??= OnJobCompleted);
        _runningCount++;
        request.Job.RequiredLock = context.DirectoryLock;
        flusher.StartBatch(request);
        return request.Job;
    }

    /// <summary>Marks each finished job as done, and invokes <see cref="CompletionCallback"/> for it.</summary>
    public void ProcessCompleted()
    {
        while (_completedJobs.TryDequeue(out var job))
        {
            job.IsDone = true;
            _shutdownWaitStartedAt = null;
            CompletionCallback?.Invoke(job);
            _runningCount--;
        }
    }

    /// <summary>Runs a job and waits for it between two iterations of the event loop. Rethrows the job's exception.</summary>
    /// <param name="body">The work to do on a disk thread.</param>
    /// <param name="opensGroup">Whether the job opens or creates the group's directory. Only a few such jobs run concurrently.</param>
    /// <exception cref="DiskTimeoutException">The group is shutting down, and the disk does not respond.</exception>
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
    /// <exception cref="DiskTimeoutException">The group is shutting down, and the disk does not respond.</exception>
    public async Task WaitForAsync(Task task, bool isClosing = false)
    {
        if (!task.IsCompleted)
            _ = task.ContinueWith(_ => context.Loop.Wake(), CancellationToken.None, TaskContinuationOptions.None, context.Scheduler);
        while (!task.IsCompleted)
            await WaitAsync(Timeout.InfiniteTimeSpan, isClosing).ConfigureAwait(false);
        await task.ConfigureAwait(false);
    }

    /// <summary>Waits until the event loop is woken or the timeout elapses.</summary>
    /// <exception cref="DiskTimeoutException">The group is shutting down, and the disk does not respond.</exception>
    public async ValueTask WaitAsync(TimeSpan timeout, bool isClosing = false)
    {
        if (isClosing || isLeaving())
        {
            _shutdownWaitStartedAt ??= context.Now;
            var remaining = _shutdownWaitStartedAt.Value + ShutdownTimeout - context.Now;
            if (remaining <= TimeSpan.Zero)
                throw new DiskTimeoutException();
            timeout = timeout == Timeout.InfiniteTimeSpan || remaining < timeout ? remaining : timeout;
        }

        await context.Loop.WaitAsync(timeout).ConfigureAwait(false);
    }

    /// <summary>Waits for the remaining jobs without a timeout. Called after the event loop has exited.</summary>
    public async Task DrainAsync()
    {
        for (ProcessCompleted(); !IsIdle; ProcessCompleted())
            await _completionSignal.WaitAsync(Timeout.InfiniteTimeSpan).ConfigureAwait(false);
    }

    private void OnJobCompleted(DiskJob job)
    {
        _completedJobs.Enqueue(job);
        _completionSignal.Set();
        context.Loop.Wake();
    }
}
