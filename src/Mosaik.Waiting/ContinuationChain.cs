namespace Mosaik.Waiting;

/// <summary>
/// A trampoline that runs a chain of continuations on one thread. Each continuation may schedule one successor, which runs when the
/// continuation returns.
/// </summary>
/// <remarks>
/// <para>Chaining is faster than queuing, because most continuations finish sooner than another thread could wake up. To avoid delaying the
/// successor, code should schedule a successor only when it is about to await. Additional continuations are queued to the thread
/// pool.</para> <para>A socket's receive thread starts a chain by <em>collecting</em>: while the thread processes datagrams, the first
/// continuation that becomes ready is saved instead of queued. The thread runs that continuation afterwards, followed by a
/// <see cref="ContinuationBatch"/> of further internal continuations.</para>
/// </remarks>
internal static class ContinuationChain
{
    /// <summary>Limits the chain's length, so that two async loops that keep waking each other cannot occupy a thread indefinitely.</summary>
    private const int MaxSuccessors = 3;

    [ThreadStatic]
    private static bool AcceptsSuccessor;

    [ThreadStatic]
    private static bool IsCollecting;

    [ThreadStatic]
    private static IChainableContinuation? Successor;

    [ThreadStatic]
    private static bool IsHandingOff;

    [ThreadStatic]
    private static ContinuationBatch? Batch;

    /// <summary>
    /// Whether this thread's latest chain has run the event loop of QUIC or of a built-in data type, such as a replicated map. A receive
    /// thread grants such a chain more time than application code.
    /// </summary>
    [field: ThreadStatic]
    public static bool HasRunBuiltInStep { get; set; }

    /// <summary>
    /// Opens a scope in which the first internal continuation (<see cref="NodeWork"/>) that this thread wakes becomes the successor. This
    /// avoids waking a pool thread. The caller must not block in the scope, and must await or call <see cref="QueueSuccessor"/> soon afterwards.
    /// </summary>
    public static HandOffScope BeginHandOff()
    {
        var scope = new HandOffScope(IsHandingOff);
        IsHandingOff = true;
        return scope;
    }

    /// <summary>Makes <paramref name="work"/> the successor if this thread is inside a <see cref="BeginHandOff"/> scope.</summary>
    public static bool TryHandOff(IChainableContinuation work) => IsHandingOff && TrySetSuccessor(work);

    /// <summary>Runs a continuation and its successors.</summary>
    public static void Run(IChainableContinuation work)
    {
        var remainingSuccessors = StandbyThread.IsCurrent ? 0 : MaxSuccessors; // a successor may be application code, which StandbyThread must not run
        HasRunBuiltInStep = false;
        try
        {
            for (var next = work; next is not null; (next, Successor) = (Successor, null))
            {
                AcceptsSuccessor = remainingSuccessors-- > 0;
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
    public static bool TrySetSuccessor(IChainableContinuation work)
    {
        // Prefer the end of the batch: a Raft group's event loop then runs after all connection readers, and handles their messages at
        // once.
        if (AcceptsSuccessor && TryAppendToBatch(work))
            return true;
        if (!AcceptsSuccessor || Successor is not null)
            return false;
        Successor = work;
        return true;
    }

    /// <summary>
    /// Starts collecting, so that <see cref="TryCollect"/> saves continuations for this thread. Collecting is disabled while the thread
    /// pool is starved, because all of Mosaik's internal work must then run on one fallback thread, the <see cref="StandbyThread"/>.
    /// </summary>
    public static void BeginCollecting(ContinuationBatch batch) => (IsCollecting, Batch) = (!StarvationMonitor.IsStarved, batch);

    /// <summary>Schedules internal work after the other continuations of this thread's batch. Returns false if no continuation is waiting.</summary>
    public static bool TryAppendToBatch(IChainableContinuation work) => Batch?.TryAdd(work, mayAddToEmptyBatch: false) == true;

    /// <summary>
    /// Moves the scheduled successor to the thread pool. Call this method if the current continuation keeps running instead of awaiting.
    /// </summary>
    public static void QueueSuccessor()
    {
        if (!AcceptsSuccessor || Successor is not { } next)
            return;
        Successor = null;
        next.Queue();
    }

    /// <summary>
    /// Saves a continuation to run later on this thread, if the thread is collecting. Returns false if the caller must queue the
    /// continuation instead.
    /// </summary>
    public static bool TryCollect(IChainableContinuation work)
    {
        if (!IsCollecting)
            return false;
        if (Successor is not null)
            return Successor.IsNodeWork && Batch?.TryAdd(work, mayAddToEmptyBatch: true) == true;
        Successor = work;
        return true;
    }

    /// <summary>Stops collecting, and returns the collected continuation, if any. The caller must run or queue it.</summary>
    public static IChainableContinuation? EndCollecting()
    {
        IsCollecting = false;
        var work = Successor;
        Successor = null;
        return work;
    }

    public readonly ref struct HandOffScope(bool wasHandingOff)
    {
        public void Dispose() => IsHandingOff = wasHandingOff;
    }
}
