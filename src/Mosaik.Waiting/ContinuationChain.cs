namespace Mosaik.Waiting;

/// <summary>
/// A trampoline that runs async continuations one after another on the current thread. Most continuations finish sooner than a pool thread
/// could wake up, so this is faster than queuing them.
/// </summary>
/// <remarks>
/// <para>Suppose that continuation A sets a signal that B awaits. B is saved as the thread's <i>successor</i>, and runs when A returns, so A
/// should be about to await. There is only one successor at a time. Further continuations go to the thread pool.</para>
/// <para><i>Node work</i> is a continuation of Mosaik's internal code, as opposed to the application's. There are three ways to chain:</para>
/// <para>1. <see cref="TrySetSuccessor"/> chains a continuation after the one that is running.</para>
/// <para>2. <see cref="TryHandOff"/> does the same, but only if the running code has opted in with <see cref="BeginHandOff"/>.</para>
/// <para>3. <see cref="TryCollect"/> starts a chain on a socket's receive thread, which <i>collects</i> the continuations that it wakes while
/// it processes datagrams. The first becomes the successor. If that is node work, further node work joins a queue, the <i>batch</i>.
/// Afterwards, the thread runs the successor and then the batch.</para>
/// </remarks>
internal static class ContinuationChain
{
    /// <summary>Limits the chain's length, so that two async loops that keep waking each other cannot occupy a thread indefinitely.</summary>
    private const int MaxSuccessors = 3;

    [ThreadStatic]
    private static bool AcceptsSuccessor; // true inside Run, until the chain reaches its maximum length

    [ThreadStatic]
    private static bool IsCollecting;

    [ThreadStatic]
    private static IChainableContinuation? Successor;

    [ThreadStatic]
    private static bool IsHandingOff;

    [ThreadStatic]
    private static ContinuationBatch? Batch;

    /// <summary>
    /// Whether this thread's latest chain has run the event loop of QUIC or of a built-in data type, such as a replicated map. Such a chain
    /// may occupy a receive thread for longer than application code may.
    /// </summary>
    [field: ThreadStatic]
    public static bool HasRunBuiltInStep { get; set; }

    /// <summary>
    /// Opens a scope in which the first node work (<see cref="NodeWork"/>) that this thread wakes becomes the successor. This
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
        // The standby thread is a fallback that runs node work while the thread pool is starved. It accepts no successor, because that might
        // be application code.
        var remainingSuccessors = StandbyThread.IsCurrent ? 0 : MaxSuccessors;
        HasRunBuiltInStep = false;
        try
        {
            var next = work;
            while (next is not null)
            {
                AcceptsSuccessor = remainingSuccessors > 0;
                remainingSuccessors--;
                next.Run();
                next = Successor;
                Successor = null;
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
        if (!AcceptsSuccessor)
            return false;

        // Prefer the end of the batch. If several connection readers in the batch wake the same event loop, the loop then runs only once.
        if (TryAppendToBatch(work))
            return true;
        if (Successor is not null)
            return false;
        Successor = work;
        return true;
    }

    /// <summary>
    /// Starts collecting, so that <see cref="TryCollect"/> saves continuations for this thread. Collecting is disabled while the thread
    /// pool is starved, because all node work must then run on the <see cref="StandbyThread"/>.
    /// </summary>
    public static void BeginCollecting(ContinuationBatch batch)
    {
        IsCollecting = !StarvationMonitor.IsStarved;
        Batch = batch;
    }

    /// <summary>Appends node work to this thread's batch. Returns false if the batch is missing, empty or full.</summary>
    /// <remarks>If this thread blocks, a watchdog empties the batch into the thread pool, but only once. Later additions would be stuck.</remarks>
    public static bool TryAppendToBatch(IChainableContinuation work) => Batch is { } batch && batch.TryAdd(work, mayAddToEmptyBatch: false);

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
            return Successor.IsNodeWork && Batch is { } batch && batch.TryAdd(work, mayAddToEmptyBatch: true);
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
