namespace Mosaik.Waiting;

/// <summary>Runs the node work of the process while the thread pool is starved. The thread exits when it is no longer needed.</summary>
/// <remarks>
/// One thread runs all of the work, because the runtime queues a continuation to the pool if the awaited task completes on another thread
/// while the continuation is being registered. Node work calls state machines, codecs and loggers, which may block, so a thread that
/// does not return is replaced.
/// </remarks>
internal static class StandbyThread
{
    private const int MaxThreads = 64;

    /// <summary>A thread that is not in a managed wait is probably compiling or preempted, so it gets this many checks before it is replaced.</summary>
    private const int ChecksWhileRunning = 20;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);

    // Also the lock of all other fields. Every entry is a wait, a timer or a task of a node, which bounds the queue.
    private static readonly Queue<IThreadPoolWorkItem> Work = new();
    private static Thread? Owner;
    private static int Threads;
    private static bool IsBusy;
    private static int ChecksSinceAdvance;

    [ThreadStatic]
    private static bool IsStandby;

    /// <summary>Whether the calling thread is a standby thread.</summary>
    public static bool IsCurrent => IsStandby;

    /// <summary>Whether work is queued.</summary>
    public static bool HasWork
    {
        get
        {
            lock (Work)
                return Work.Count > 0;
        }
    }

    public static void Enqueue(IThreadPoolWorkItem item)
    {
        lock (Work)
        {
            Work.Enqueue(item);
            if (Owner is null)
                StartThread();
            else if (!IsBusy)
                Monitor.Pulse(Work);
        }

        StarvationMonitor.EnsureRunning();
    }

    /// <summary>Gives the queue to a new thread if the current one has been stuck in the same work since an earlier call.</summary>
    public static void ReplaceIfBlocked()
    {
        lock (Work)
        {
            var limit = Owner?.ThreadState.HasFlag(ThreadState.WaitSleepJoin) == true ? 1 : ChecksWhileRunning;
            if (IsBusy && ChecksSinceAdvance++ >= limit && Work.Count > 0 && Threads < MaxThreads)
                StartThread();
        }
    }

    private static void StartThread()
    {
        var thread = new Thread(Run) { IsBackground = true, Name = "Mosaik standby" };
        thread.UnsafeStart();
        (Owner, IsBusy) = (thread, false);
        Threads++;
    }

    private static void Run()
    {
        IsStandby = true;
        while (TryRunNext())
        {
            // Each piece of work has its own stack frame, so that an idle thread keeps nothing alive.
        }
    }

    private static bool TryRunNext()
    {
        IThreadPoolWorkItem? item = null;
        lock (Work)
        {
            for (var isNeeded = true; Owner == Thread.CurrentThread && !Work.TryDequeue(out item);)
            {
                IsBusy = false;
                if (isNeeded)
                    isNeeded = Monitor.Wait(Work, IdleTimeout);
                else
                    Owner = null;
            }

            if (item is null)
            {
                Threads--;
                return false;
            }

            (IsBusy, ChecksSinceAdvance) = (true, 0);
        }

        item.Execute();
        return true;
    }
}
