using System.Collections.Concurrent;

namespace Mosaik.Waiting;

/// <summary>
/// Detects thread pool starvation, and moves Mosaik's internal work (<see cref="NodeWork"/>) to the dedicated <see cref="StandbyThread"/>
/// until the pool recovers.
/// </summary>
/// <remarks>
/// An item cannot be removed from the pool's queue, so each item is wrapped in a slot (<see cref="NodeWorkSlot"/>). The monitor checks at a
/// fixed interval how long the slots have been waiting. After too long a wait, it also queues them to the standby thread, and the first
/// thread to reach a slot runs the work. The checks run on the <see cref="TimerThread"/> and stop when there is nothing to watch.
/// </remarks>
internal static class StarvationMonitor
{
    /// <summary>
    /// The number of check intervals that work may wait while the pool is still completing other items. If the pool completes nothing, one
    /// interval is enough to declare starvation.
    /// </summary>
    private const int MaxWaitChecksOnBusyPool = 10;

    /// <summary>The number of checks that must find the pool making progress or idle before work is queued to the pool again.</summary>
    private const int ChecksUntilRecovery = 40;

    /// <summary>
    /// The number of check intervals that a probe (a test work item) may wait in the pool's queue before <see cref="Stalled"/> is raised.
    /// Checks are counted instead of elapsed time, so that a pause of the whole process is not reported as starvation.
    /// </summary>
    private const int ChecksUntilReport = 200;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(25);
    private static readonly ConcurrentQueue<NodeWorkSlot> NewSlots = new();
    private static readonly List<NodeWorkSlot> WatchedSlots = [];
    private static readonly TimerThread.Entry NextCheck = new(Check);
    private static int IsRunning;
    private static int StarvedChecksLeft;
    private static long LastCompletedCount;
    private static bool IsProbeQueued;
    private static int ChecksSinceProbe;

    /// <summary>Raised on the standby thread when a work item has been in the thread pool's queue for <see cref="StallTime"/>.</summary>
    public static event EventHandler? Stalled;

    /// <summary>How long a work item must stay in the thread pool's queue before <see cref="Stalled"/> is raised.</summary>
    public static TimeSpan StallTime => CheckInterval * ChecksUntilReport;

    /// <summary>Whether the thread pool is considered starved, in which case internal work goes directly to the standby thread.</summary>
    public static bool IsStarved => Volatile.Read(ref StarvedChecksLeft) > 0;

    /// <summary>
    /// Starts watching a slot that was queued to the pool. The slot is watched until a check finds that its work has been taken.
    /// </summary>
    public static void Watch(NodeWorkSlot slot)
    {
        NewSlots.Enqueue(slot);
        EnsureRunning();
    }

    /// <summary>Schedules a check unless one is pending. Call it after queuing work.</summary>
    public static void EnsureRunning()
    {
        if (Interlocked.CompareExchange(ref IsRunning, 1, 0) == 0)
            TimerThread.Schedule(NextCheck, CheckInterval);
    }

    private static void Check()
    {
        var completedCount = ThreadPool.CompletedWorkItemCount;
        var hasPoolProgressed = completedCount != LastCompletedCount;
        LastCompletedCount = completedCount;
        var longestWait = CheckSlots();
        if (longestWait >= (hasPoolProgressed ? MaxWaitChecksOnBusyPool : 1))
            Volatile.Write(ref StarvedChecksLeft, ChecksUntilRecovery);
        else if (IsStarved && (hasPoolProgressed || ThreadPool.PendingWorkItemCount <= 0))
            Volatile.Write(ref StarvedChecksLeft, StarvedChecksLeft - 1);
        if (IsStarved)
            WatchedSlots.ForEach(StandbyThread.Enqueue);
        ProbePool();
        StandbyThread.ReplaceIfBlocked();

        Interlocked.Exchange(ref IsRunning, 0);
        if (IsStarved || WatchedSlots.Count > 0 || !NewSlots.IsEmpty || StandbyThread.HasWork)
            EnsureRunning();
    }

    /// <summary>
    /// Queues a test item to measure the thread pool's delay during starvation. Internal work cannot be used for this measurement, because
    /// it bypasses the pool.
    /// </summary>
    private static void ProbePool()
    {
        if (Volatile.Read(ref IsProbeQueued))
        {
            if (++ChecksSinceProbe == ChecksUntilReport)
                StandbyThread.Enqueue(new StallNotification());
        }
        else if (IsStarved)
        {
            ChecksSinceProbe = 0;
            IsProbeQueued = true;
            ThreadPool.UnsafeQueueUserWorkItem(static _ => Volatile.Write(ref IsProbeQueued, false), null);
        }
    }

    /// <summary>Stops watching empty slots, and returns the longest wait of the remaining slots, in check intervals.</summary>
    private static int CheckSlots()
    {
        for (var count = NewSlots.Count; count > 0 && NewSlots.TryDequeue(out var slot); count--)
            WatchedSlots.Add(slot);
        var retainedCount = 0;
        var maxWait = 0;
        for (var i = 0; i < WatchedSlots.Count; i++)
        {
            if (WatchedSlots[i].UpdateIntervalsWaited() is not { } intervalsWaited)
                continue;
            WatchedSlots[retainedCount++] = WatchedSlots[i];
            maxWait = Math.Max(maxWait, intervalsWaited);
        }

        WatchedSlots.RemoveRange(retainedCount, WatchedSlots.Count - retainedCount);
        return maxWait;
    }

    /// <summary>
    /// Raises <see cref="Stalled"/> on the standby thread, because the handlers call loggers, which could block the timer thread.
    /// </summary>
    private sealed class StallNotification : IThreadPoolWorkItem
    {
        public void Execute() => Stalled?.Invoke(null, EventArgs.Empty);
    }
}
