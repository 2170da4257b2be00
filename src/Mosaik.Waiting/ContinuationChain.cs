namespace Mosaik.Waiting;

/// <summary>
/// A trampoline that runs a chain of continuations on one thread. Each may schedule one successor, which runs after it returns.
/// </summary>
/// <remarks>
/// Waking another thread takes longer than most continuations run. Only code that is about to await schedules a successor, and any further
/// continuation is queued to the pool. A socket's receive thread starts a chain by collecting the first continuation that its datagrams
/// trigger.
/// </remarks>
internal static class ContinuationChain
{
    /// <summary>Keeps loops that wake each other from occupying a thread.</summary>
    private const int MaxSuccessors = 3;

    [ThreadStatic]
    private static bool AcceptsSuccessor;

    [ThreadStatic]
    private static bool IsCollecting;

    [ThreadStatic]
    private static IPoolWork? Next;

    /// <summary>Runs a continuation and its successors.</summary>
    public static void Run(IPoolWork work)
    {
        var left = StandbyThread.IsCurrent ? 0 : MaxSuccessors; // a successor may be application code, which must not run on the standby thread
        try
        {
            for (var next = work; next is not null; (next, Next) = (Next, null))
            {
                AcceptsSuccessor = left-- > 0;
                next.Run();
            }
        }
        finally
        {
            AcceptsSuccessor = false;
        }
    }

    /// <summary>
    /// Schedules work to run on this thread after the current continuation. Returns false if the caller must queue it instead.
    /// </summary>
    public static bool TryRunNext(IPoolWork work)
    {
        if (!AcceptsSuccessor || Next is not null)
            return false;
        Next = work;
        return true;
    }

    /// <summary>
    /// Starts collecting: the first continuation passed to <see cref="TryCollect"/> is kept for this thread. While the pool is starved,
    /// nothing is collected, so that node work stays on the <see cref="StandbyThread"/>.
    /// </summary>
    public static void BeginCollecting() => IsCollecting = !StarvationMonitor.IsStarved;

    /// <summary>Queues the successor to the pool, because the caller continues to run instead of awaiting.</summary>
    public static void QueueNext()
    {
        if (!AcceptsSuccessor || Next is not { } next)
            return;
        Next = null;
        next.Queue();
    }

    /// <summary>Keeps work for this thread if it is collecting. Returns false if the caller must queue it instead.</summary>
    public static bool TryCollect(IPoolWork work)
    {
        if (!IsCollecting || Next is not null)
            return false;
        Next = work;
        return true;
    }

    /// <summary>Stops collecting, and returns the collected continuation, if any. The caller must run or queue it.</summary>
    public static IPoolWork? EndCollecting()
    {
        IsCollecting = false;
        var work = Next;
        Next = null;
        return work;
    }
}
