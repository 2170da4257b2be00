namespace Mosaik.Waiting;

/// <summary>
/// A reusable slot that holds one of a node's internal work items. If the thread pool is starved, the work must move to the dedicated
/// <see cref="StandbyThread"/>, but items cannot be removed from the pool's queue. The slot is therefore queued instead of the work, and
/// can be in both queues at once. The first thread that takes the work out of the slot runs it.
/// </summary>
internal sealed class NodeWorkSlot : IThreadPoolWorkItem
{
    private static int OccupiedCount;

    private IThreadPoolWorkItem? _work;
    private int _postCount;
    private int _isWatched;
    private int _postCountAtLastCheck;
    private int _intervalsWaited;

    /// <summary>The number of slots in the process whose work is waiting for a thread.</summary>
    public static int WaitingCount => Volatile.Read(ref OccupiedCount);

    /// <summary>
    /// Stores work in the slot and queues the slot. While the slot is occupied, only the same work may be posted again, and it still runs
    /// only once.
    /// </summary>
    public void Post(IThreadPoolWorkItem work, bool preferLocal)
    {
        if (Interlocked.Exchange(ref _work, work) is not null)
            return;
        Interlocked.Increment(ref OccupiedCount);
        _postCount++;
        if (StarvationMonitor.IsStarved)
        {
            StandbyThread.Enqueue(this);
            return;
        }

        ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal);
        if (Volatile.Read(ref _isWatched) == 0 && Interlocked.Exchange(ref _isWatched, 1) == 0)
            StarvationMonitor.Watch(this);
    }

    /// <summary>Runs the work, unless another thread has taken it.</summary>
    public void Execute()
    {
        if (Interlocked.Exchange(ref _work, null) is not { } work)
            return;
        Interlocked.Decrement(ref OccupiedCount);
        work.Execute();
    }

    /// <summary>
    /// Called periodically by <see cref="StarvationMonitor"/>. Returns the number of check intervals for which the current work has been
    /// waiting, or null if the monitor should stop watching the slot.
    /// </summary>
    public int? UpdateIntervalsWaited()
    {
        if (Volatile.Read(ref _work) is null)
        {
            // Clear the flag, then check again. Either a concurrent Post sees the cleared flag and registers the slot with the monitor, or
            // the second check sees the posted work.
            Interlocked.Exchange(ref _isWatched, 0);
            if (Volatile.Read(ref _work) is null || Interlocked.Exchange(ref _isWatched, 1) != 0)
                return null;
        }

        var postCount = Volatile.Read(ref _postCount);
        _intervalsWaited = postCount == _postCountAtLastCheck ? _intervalsWaited + 1 : 0; // a new post restarts the wait
        _postCountAtLastCheck = postCount;
        return _intervalsWaited;
    }
}
