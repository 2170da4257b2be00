using System.Collections.Concurrent;

namespace Mosaik.Waiting;

/// <summary>Detects that the thread pool does not run node work, and moves that work to the <see cref="StandbyThread"/>.</summary>
/// <remarks>
/// The monitor runs on the <see cref="TimerThread"/>, and only while node work is being queued. It holds the slots that were used within
/// the last interval or are still waiting.
/// </remarks>
internal static class StarvationMonitor
{
    /// <summary>A pool that completes other work is only busy. Node work may then wait for this many intervals.</summary>
    private const int ChecksWhileBusy = 10;

    /// <summary>Node work bypasses the pool until it has been working, or idle, for this many intervals.</summary>
    private const int ChecksWhileStarved = 40;

    /// <summary>A probe that has waited for this many intervals is reported. Counting intervals leaves out pauses of the whole process.</summary>
    private const int ChecksUntilReport = 200;

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(25);
    private static readonly ConcurrentQueue<NodeWorkItem> Added = new();
    private static readonly List<NodeWorkItem> Waiting = [];
    private static readonly TimerThread.Entry NextCheck = new(Check);
    private static int IsRunning;
    private static int StarvedChecksLeft;
    private static long CompletedByPool;
    private static bool IsProbeQueued;
    private static int ProbeChecks;

    /// <summary>Raised on the standby thread when work has waited for the pool for <see cref="StallTime"/>.</summary>
    public static event EventHandler? Stalled;

    /// <summary>How long work must wait for the pool before <see cref="Stalled"/> is raised.</summary>
    public static TimeSpan StallTime => Interval * ChecksUntilReport;

    /// <summary>Whether node work currently bypasses the thread pool.</summary>
    public static bool IsStarved => Volatile.Read(ref StarvedChecksLeft) > 0;

    /// <summary>Watches a slot that was queued to the pool, until the slot is found empty.</summary>
    public static void Watch(NodeWorkItem item)
    {
        Added.Enqueue(item);
        EnsureRunning();
    }

    /// <summary>Schedules a check unless one is pending. Call it after queuing work.</summary>
    public static void EnsureRunning()
    {
        if (Interlocked.CompareExchange(ref IsRunning, 1, 0) == 0)
            TimerThread.Schedule(NextCheck, Interval);
    }

    private static void Check()
    {
        var completed = ThreadPool.CompletedWorkItemCount;
        var isStuck = completed == CompletedByPool;
        CompletedByPool = completed;
        if (CheckSlots() >= (isStuck ? 1 : ChecksWhileBusy))
            Volatile.Write(ref StarvedChecksLeft, ChecksWhileStarved);
        else if (IsStarved && !(isStuck && ThreadPool.PendingWorkItemCount > 0))
            Volatile.Write(ref StarvedChecksLeft, StarvedChecksLeft - 1);
        if (IsStarved)
            Waiting.ForEach(StandbyThread.Enqueue);
        ProbePool();
        StandbyThread.ReplaceIfBlocked();

        Interlocked.Exchange(ref IsRunning, 0);
        if (IsStarved || Waiting.Count > 0 || !Added.IsEmpty || StandbyThread.HasWork)
            EnsureRunning();
    }

    /// <summary>Measures how long the application's work waits, which the node's own work no longer shows once it bypasses the pool.</summary>
    private static void ProbePool()
    {
        if (Volatile.Read(ref IsProbeQueued))
        {
            if (++ProbeChecks == ChecksUntilReport)
                StandbyThread.Enqueue(new Report());
        }
        else if (IsStarved)
        {
            (ProbeChecks, IsProbeQueued) = (0, true);
            ThreadPool.UnsafeQueueUserWorkItem(static _ => Volatile.Write(ref IsProbeQueued, false), null);
        }
    }

    /// <summary>Drops the empty slots, and returns the number of intervals for which the oldest work has waited.</summary>
    private static int CheckSlots()
    {
        for (var count = Added.Count; count > 0 && Added.TryDequeue(out var item); count--)
            Waiting.Add(item);
        var (kept, oldest) = (0, 0);
        for (var i = 0; i < Waiting.Count; i++)
        {
            if (Waiting[i].Check() is { } checks)
                (Waiting[kept++], oldest) = (Waiting[i], Math.Max(oldest, checks));
        }

        Waiting.RemoveRange(kept, Waiting.Count - kept);
        return oldest;
    }

    /// <summary>Handlers call loggers, which must not block the timer thread.</summary>
    private sealed class Report : IThreadPoolWorkItem
    {
        public void Execute() => Stalled?.Invoke(null, EventArgs.Empty);
    }
}
