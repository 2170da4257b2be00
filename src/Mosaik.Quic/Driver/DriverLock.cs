using Mosaik.Quic.Scheduling;

namespace Mosaik.Quic.Driver;

/// <summary>
/// A combining lock that gives one thread at a time access to an endpoint's state. If the lock is held, a thread queues its work for the
/// lock holder instead of blocking.
/// </summary>
/// <remarks>
/// <para>Call <see cref="TryEnter"/>. On success, access the state and call <see cref="Leave"/>; otherwise call <see cref="Post"/>. Leave
/// checks the queue again after releasing the lock, so posted work is never lost.</para>
/// <para>A thread can also request a <em>turn</em>: one run of the endpoint's event loop, which sends packets and arms timers. An
/// <see cref="EventLoopBudget"/> limits how much work the lock holder does. The remaining work is scheduled on another thread.</para>
/// <para>No user code runs under the lock: continuations are posted to the scheduler.</para>
/// </remarks>
/// <param name="runPostedWork">Runs posted work within a budget.</param>
/// <param name="scheduleRemainingWork">Schedules another thread to run the remaining work.</param>
internal sealed class DriverLock(Action<EventLoopBudget> runPostedWork, Action scheduleRemainingWork)
{
    private readonly WorkQueue _queue = new();
    private int _isLocked;
    private int _turnRequested;

    public bool HasPendingWork => !_queue.IsEmpty || Volatile.Read(ref _turnRequested) != 0;

    public bool TryEnter() => Volatile.Read(ref _isLocked) == 0 && Interlocked.CompareExchange(ref _isLocked, 1, 0) == 0;

    /// <summary>Tries to acquire the lock, spinning for a few microseconds, which is cheaper than waking the caller later.</summary>
    public bool TryEnterWithSpin()
    {
        for (var i = 0; i < SendSchedulingPolicy.SpinAttempts; i++)
        {
            if (TryEnter())
                return true;
            Thread.SpinWait(SendSchedulingPolicy.SpinIterations);
        }

        return TryEnter();
    }

    /// <summary>Spins until the lock is acquired. Only for calls that cannot wait asynchronously.</summary>
    public void Enter()
    {
        var spinner = default(SpinWait);
        while (!TryEnter())
            spinner.SpinOnce();
    }

    /// <summary>Runs posted work and releases the lock.</summary>
    public void Leave(in EventLoopBudget budget)
    {
        for (var pass = 0; pass < budget.MaxPasses; pass++)
        {
            if (HasPendingWork)
                runPostedWork(budget);
            Interlocked.Exchange(ref _isLocked, 0);
            if (!HasPendingWork || !TryEnter())
                return;
        }

        Interlocked.Exchange(ref _isLocked, 0);
        scheduleRemainingWork();
    }

    public void RunTurnAndLeave(in EventLoopBudget budget)
    {
        Interlocked.Exchange(ref _turnRequested, 1);
        Leave(budget);
    }

    /// <summary>Queues a work item. If the lock is free, the calling thread runs the item. Otherwise the lock holder runs it.</summary>
    public void Post(IDriverWorkItem item, in EventLoopBudget budget)
    {
        _queue.Add(item);
        if (TryEnter())
            Leave(budget);
    }

    /// <summary>Requests a turn. If the lock is free, the calling thread runs the turn. Otherwise the lock holder runs it.</summary>
    public void RequestTurn()
    {
        // A full fence: either the holder sees the request, or this thread sees the released lock.
        Interlocked.Exchange(ref _turnRequested, 1);
        if (TryEnter())
            Leave(EventLoopBudget.DriverThread);
    }

    /// <summary>Returns and clears the turn request. Requires the lock.</summary>
    public bool TryClearTurnRequest() => Volatile.Read(ref _turnRequested) != 0 && Interlocked.Exchange(ref _turnRequested, 0) != 0;

    /// <summary>Dequeues all posted work, oldest first. Requires the lock.</summary>
    public IDriverWorkItem? TakePostedWork() => _queue.TakeAll();
}
