namespace Mosaik.Waiting;

/// <summary>Runs a chain of continuations on one thread: each may name one successor, which runs when it has returned.</summary>
/// <remarks>
/// Waking another thread takes longer than most continuations run. Only code that is about to await names a successor, and any further
/// continuation is queued to the pool. A receive thread starts a chain by collecting the first continuation that its datagrams
/// complete.
/// </remarks>
internal static class PoolTurn
{
    /// <summary>Keeps loops that wake each other from occupying a thread.</summary>
    private const int MaxSuccessors = 3;

    [ThreadStatic]
    private static bool IsOpen;

    [ThreadStatic]
    private static bool IsCollecting;

    [ThreadStatic]
    private static IPoolWork? Next;

    /// <summary>Runs a continuation and its successors.</summary>
    public static void Run(IPoolWork work)
    {
        var left = StandbyThread.IsCurrent ? 0 : MaxSuccessors; // a successor may be the application's
        try
        {
            for (var next = work; next is not null; (next, Next) = (Next, null))
            {
                IsOpen = left-- > 0;
                next.Run();
            }
        }
        finally
        {
            IsOpen = false;
        }
    }

    /// <summary>Has it run by this thread, behind what runs now. False if it has to be posted.</summary>
    public static bool TryRunNext(IPoolWork work)
    {
        if (!IsOpen || Next is not null)
            return false;
        Next = work;
        return true;
    }

    /// <summary>
    /// From now on the first continuation that is made ready for the thread that collects is kept for it. While the
    /// pool is starved nothing is collected, so that node work stays on the <see cref="StandbyThread"/>.
    /// </summary>
    public static void BeginCollecting() => IsCollecting = !StarvationMonitor.IsStarved;

    /// <summary>Queues the successor to the pool, because the caller continues to run instead of awaiting.</summary>
    public static void QueueNext()
    {
        if (!IsOpen || Next is not { } next)
            return;
        Next = null;
        next.Queue();
    }

    /// <summary>Leaves it to this thread, if that collects. False if it has to be posted.</summary>
    public static bool TryCollect(IPoolWork work)
    {
        if (!IsCollecting || Next is not null)
            return false;
        Next = work;
        return true;
    }

    /// <summary>
    /// Ends what <see cref="BeginCollecting"/> has begun; the caller runs or posts the result, if there is one.
    /// </summary>
    public static IPoolWork? EndCollecting()
    {
        IsCollecting = false;
        var work = Next;
        Next = null;
        return work;
    }
}
