using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>Runs what blocks on the disk, for all groups of a node.</summary>
/// <remarks>
/// The threads of the pool must not wait for a flush: few are there, and heartbeats need them. So jobs get threads of their own, as many as
/// run at once, which end when they have been idle. On another scheduler they run there, so that a simulation stays on its one thread.
/// </remarks>
/// <param name="scheduler">The node's.</param>
/// <param name="before">For simulations: what a job waits for first.</param>
internal sealed class DiskWorkers(TaskScheduler scheduler, Func<Task>? before)
{
    private const int MostThreads = 16;
    private static readonly TimeSpan LongestIdle = TimeSpan.FromSeconds(10);

    // Also the monitor that idle threads wait on.
    private readonly Queue<(DiskJob Job, Action<DiskJob> Done)> _queue = new();
    private int _threads;
    private int _idle;
    private bool _isClosed;

    /// <summary>Runs a job, and says so from any thread.</summary>
    public void Start(DiskJob job, Action<DiskJob> done)
    {
        if (scheduler != TaskScheduler.Default)
        {
            scheduler.Post(async () =>
            {
                await (before?.Invoke() ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext);
                job.Run();
                done(job);
            });
            return;
        }

        lock (_queue)
        {
            _queue.Enqueue((job, done));
            Monitor.Pulse(_queue);
            if (_queue.Count <= _idle || _threads == MostThreads)
                return;
            _threads++;
        }

        using (CallerContext.Leave())
            _ = Task.Factory.StartNew(Work, CancellationToken.None, TaskCreationOptions.LongRunning, scheduler); // never fails
    }

    /// <summary>Runs something, and throws what it throws.</summary>
    public ValueTask RunAsync(Action body)
    {
        var ended = new Completion(scheduler);
        Start(new DiskJob(body), job => _ = job.Error is { } error ? ended.TrySetException(error) : ended.TrySetResult());
        return ended.WaitAsync();
    }

    /// <summary>Threads end as soon as they are idle.</summary>
    public void Close()
    {
        lock (_queue)
        {
            _isClosed = true;
            Monitor.PulseAll(_queue);
        }
    }

    private void Work()
    {
        while (TryTake(out var next))
        {
            next.Job.Run();
            next.Done(next.Job);
        }
    }

    private bool TryTake(out (DiskJob Job, Action<DiskJob> Done) next)
    {
        lock (_queue)
        {
            for (var isWanted = true; !_queue.TryDequeue(out next);)
            {
                if (!isWanted || _isClosed)
                {
                    _threads--;
                    return false;
                }

                _idle++;
                isWanted = Monitor.Wait(_queue, LongestIdle);
                _idle--;
            }

            return true;
        }
    }
}
