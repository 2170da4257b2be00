namespace Mosaik.Waiting;

/// <summary>
/// A dedicated fallback thread that runs Mosaik's internal work (<see cref="NodeWork"/>) while the thread pool is starved. All nodes in the
/// process share the thread, which exits when it is idle.
/// </summary>
/// <remarks>
/// <para>Only one thread takes work from the queue. With several threads, a task could complete on one thread while another thread is still
/// registering a continuation on that task. The runtime would then queue the continuation to the starved thread pool.</para> <para>The work
/// calls user-supplied state machines, codecs and loggers, which may block. If the thread blocks, a new thread takes over the queue.</para>
/// </remarks>
internal static class StandbyThread
{
    private const int MaxThreads = 64;

    /// <summary>
    /// The number of <see cref="ReplaceIfBlocked"/> calls to wait before replacing a thread that makes no progress but is not in a managed
    /// wait. Such a thread is probably only JIT-compiling or preempted.
    /// </summary>
    private const int MaxChecksWithoutProgress = 20;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);

    // Also serves as the lock for the other fields. The queue needs no capacity limit, because its size is bounded by the nodes' pending
    // awaits, timers and tasks.
    private static readonly Queue<IThreadPoolWorkItem> WorkItems = new();
    private static Thread? ActiveThread;
    private static int ThreadCount;
    private static bool IsBusy;
    private static int ChecksWithoutProgress;

    [ThreadStatic]
    private static bool IsStandby;

    public static bool IsCurrent => IsStandby;

    public static bool HasWork
    {
        get
        {
            lock (WorkItems)
                return WorkItems.Count > 0;
        }
    }

    public static void Enqueue(IThreadPoolWorkItem item)
    {
        lock (WorkItems)
        {
            WorkItems.Enqueue(item);
            if (ActiveThread is null)
                StartThread();
            else if (!IsBusy)
                Monitor.Pulse(WorkItems);
        }

        StarvationMonitor.EnsureRunning();
    }

    /// <summary>
    /// Called periodically. Starts a replacement thread if work is queued and the current thread has been running the same work item for
    /// too long.
    /// </summary>
    public static void ReplaceIfBlocked()
    {
        lock (WorkItems)
        {
            if (!IsBusy)
                return;
            var isInManagedWait = ActiveThread is not null && ActiveThread.ThreadState.HasFlag(ThreadState.WaitSleepJoin);
            var isBlocked = ChecksWithoutProgress >= (isInManagedWait ? 1 : MaxChecksWithoutProgress);
            ChecksWithoutProgress++;
            if (isBlocked && WorkItems.Count > 0 && ThreadCount < MaxThreads)
                StartThread();
        }
    }

    private static void StartThread()
    {
        var thread = new Thread(Run) { IsBackground = true, Name = "Mosaik standby" };
        thread.UnsafeStart();
        ActiveThread = thread;
        IsBusy = false;
        ThreadCount++;
    }

    private static void Run()
    {
        IsStandby = true;
        while (TryRunNext())
        {
            // TryRunNext is a separate method, so that an idle thread's stack holds no reference to the last work item.
        }
    }

    private static bool TryRunNext()
    {
        IThreadPoolWorkItem? item = null;
        lock (WorkItems)
        {
            var hasTimedOut = false;
            while (ActiveThread == Thread.CurrentThread && !WorkItems.TryDequeue(out item))
            {
                IsBusy = false;
                if (hasTimedOut)
                    ActiveThread = null;
                else
                    hasTimedOut = !Monitor.Wait(WorkItems, IdleTimeout);
            }

            if (item is null) // this thread was replaced, or has been idle for too long
            {
                ThreadCount--;
                return false;
            }

            IsBusy = true;
            ChecksWithoutProgress = 0;
        }

        item.Execute();
        return true;
    }
}
