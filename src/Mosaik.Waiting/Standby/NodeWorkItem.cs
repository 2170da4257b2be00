namespace Mosaik.Waiting;

/// <summary>
/// A reusable slot for one piece of node work in the thread pool's queue. Work cannot be removed from that queue, so the queue holds
/// this slot instead, and whichever thread empties the slot first runs the work.
/// </summary>
internal sealed class NodeWorkItem : IThreadPoolWorkItem
{
    private IThreadPoolWorkItem? _work;
    private int _posts;
    private int _isWatched;
    private int _postsSeen;
    private int _checks;

    /// <summary>Queues work. If the slot is still occupied, it must hold the same work, which then runs once.</summary>
    public void Post(IThreadPoolWorkItem work, bool preferLocal)
    {
        if (Interlocked.Exchange(ref _work, work) is not null)
            return;
        _posts++;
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
    public void Execute() => Interlocked.Exchange(ref _work, null)?.Execute();

    /// <summary>
    /// Called by <see cref="StarvationMonitor"/>. Returns how many earlier checks found the same work waiting, or null to stop watching the
    /// slot.
    /// </summary>
    public int? Check()
    {
        if (Volatile.Read(ref _work) is null)
        {
            // A concurrent Post either sees the cleared flag and registers the slot again, or its work is seen here.
            Interlocked.Exchange(ref _isWatched, 0);
            if (Volatile.Read(ref _work) is null || Interlocked.Exchange(ref _isWatched, 1) != 0)
                return null;
        }

        var posts = Volatile.Read(ref _posts);
        (_checks, _postsSeen) = (posts == _postsSeen ? _checks + 1 : 0, posts);
        return _checks;
    }
}
