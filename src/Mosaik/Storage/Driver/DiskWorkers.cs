using Mosaik.Storage.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>Runs blocking disk I/O for all groups of a node.</summary>
/// <remarks>
/// Thread pool threads must not block in an fsync, because there are few of them and heartbeats need them. Jobs therefore run on dedicated threads,
/// which start on demand and exit when idle. With a custom scheduler, jobs run on that scheduler, so that a simulation stays on one thread.
/// </remarks>
/// <param name="scheduler">The node's scheduler.</param>
/// <param name="latency">For simulations: a delay that is awaited before each job.</param>
internal sealed class DiskWorkers(TaskScheduler scheduler, Func<Task>? latency)
{
    private const int MaxThreads = 16;

    // Limits concurrent jobs that open or create a group, which takes several fsyncs. This keeps threads free for running groups.
    // Each job also reads a whole log segment into memory, and together they may use a quarter of the heap.
    private static readonly long MaxConcurrentOpens = Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4 / new SegmentSizes().MaxBytes, 1, 4);
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);

    // This queue is also the lock object, and the monitor on which idle threads wait.
    private readonly Queue<(DiskJob Job, Action<DiskJob> OnCompleted)> _queue = new();
    private readonly Queue<(DiskJob Job, Action<DiskJob> OnCompleted)> _queuedOpens = new();
    private int _runningOpenCount;
    private int _threadCount;
    private int _idleThreadCount;
    private bool _isClosed;

    public int QueuedOpenCount
    {
        get
        {
            lock (_queue)
                return _queuedOpens.Count;
        }
    }

    /// <summary>Starts a job. The callback runs on the job's thread when the job has finished.</summary>
    public void Start(DiskJob job, Action<DiskJob> onCompleted)
    {
        if (!job.OpensGroup)
        {
            Dispatch(job, onCompleted);
            return;
        }

        lock (_queue)
        {
            if (_runningOpenCount == MaxConcurrentOpens)
            {
                _queuedOpens.Enqueue((job, onCompleted));
                return;
            }

            _runningOpenCount++;
        }

        DispatchOpenJob(job, onCompleted);
    }

    /// <summary>Runs an action as a job, and rethrows its exception.</summary>
    public ValueTask RunAsync(Action body)
    {
        var completion = new Completion(scheduler);
        Start(new DiskJob(body), job => _ = job.Error is { } error ? completion.TrySetException(error) : completion.TrySetResult());
        return completion.WaitAsync();
    }

    /// <summary>Makes the threads exit as soon as they are idle.</summary>
    public void Close()
    {
        lock (_queue)
        {
            _isClosed = true;
            Monitor.PulseAll(_queue);
        }
    }

    private void DispatchOpenJob(DiskJob job, Action<DiskJob> onCompleted) => Dispatch(job, _ =>
    {
        onCompleted(job);
        (DiskJob Job, Action<DiskJob> OnCompleted) next;
        lock (_queue)
        {
            if (!_queuedOpens.TryDequeue(out next))
            {
                _runningOpenCount--;
                return;
            }
        }

        DispatchOpenJob(next.Job, next.OnCompleted);
    });

    private void Dispatch(DiskJob job, Action<DiskJob> onCompleted)
    {
        if (scheduler != TaskScheduler.Default)
        {
            PostToScheduler(job, onCompleted);
            return;
        }

        lock (_queue)
        {
            _queue.Enqueue((job, onCompleted));
            Monitor.Pulse(_queue);
            if (_queue.Count <= _idleThreadCount || _threadCount == MaxThreads)
                return;
            _threadCount++;
        }

        // The new thread must not inherit the caller's execution context.
        using (CallerContext.Leave())
            _ = Task.Factory.StartNew(RunWorkerLoop, CancellationToken.None, TaskCreationOptions.LongRunning, scheduler); // never fails
    }

    // A separate method, so that Dispatch does not allocate a closure for every job.
    private void PostToScheduler(DiskJob job, Action<DiskJob> onCompleted) => scheduler.Post(async () =>
    {
        await (latency?.Invoke() ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext);
        job.Run();
        onCompleted(job);
    });

    private void RunWorkerLoop()
    {
        while (WaitForJob(out var next))
        {
            next.Job.Run();
            next.OnCompleted(next.Job);
        }
    }

    private bool WaitForJob(out (DiskJob Job, Action<DiskJob> OnCompleted) next)
    {
        lock (_queue)
        {
            var wasSignaled = true; // false once this thread has been idle for IdleTimeout
            while (!_queue.TryDequeue(out next))
            {
                if (!wasSignaled || _isClosed)
                {
                    _threadCount--;
                    return false;
                }

                _idleThreadCount++;
                wasSignaled = Monitor.Wait(_queue, IdleTimeout);
                _idleThreadCount--;
            }

            return true;
        }
    }
}
