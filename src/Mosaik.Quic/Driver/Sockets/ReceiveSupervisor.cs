using Mosaik.Quic.Scheduling;
using Mosaik.Waiting;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>
/// Supervises a socket's receive thread, so that the continuations of completed reads can safely run inline on that thread. Running them
/// inline is faster, because most continuations finish sooner than another thread could wake up.
/// </summary>
/// <remarks>
/// <para>A continuation is user code, which may be slow, block on the network or close the endpoint. If a continuation runs for a whole
/// <see cref="ReceiveSchedulingPolicy.WatchdogInterval"/>, a watchdog thread starts a replacement receive thread. The old thread exits when the
/// continuation returns. Inlining is disabled until then, so at most one thread is stuck. Slow continuations also disable inlining for a
/// cooldown period (<see cref="ReceiveSchedulingPolicy.ComputeCooldown"/>).</para>
/// <para>Receive threads are numbered by <em>generation</em>. The _state field holds the current generation times two, plus one while a
/// continuation is running. For example, thread 0 sets the state to 1 before a continuation and back to 0 afterwards. In between, the
/// watchdog or Dispose can <em>retire</em> the thread by changing the 1 to 2. The thread's compare-and-swap from 1 to 0 then fails, and the
/// thread exits.</para>
/// </remarks>
/// <param name="startThread">Creates and starts the receive thread for a generation.</param>
/// <param name="watchdogName">The name of the watchdog thread.</param>
/// <param name="watchInterval">How long a continuation may run before its thread is replaced.</param>
internal sealed class ReceiveSupervisor(Func<long, Thread> startThread, string watchdogName, TimeSpan watchInterval) : IDisposable
{
    private readonly object _lock = new();
    private readonly long _createdAt = Clock.GetTimestamp();
    private Thread? _receiveThread;
    private Thread? _watchdog;
    private bool _isClosed;
    private bool _isWatchdogAwake;
    private long _state;
    private long _runCount;
    private long _cooldownEndTicks;
    private volatile bool _hasStuckThread;

    /// <summary>Whether the receive thread may run a continuation inline now.</summary>
    public bool CanRunInline => !_hasStuckThread && ReceiveSchedulingPolicy.AllowsInlining(GetRemainingCooldown(Elapsed));

    /// <summary>
    /// Further continuations that the same received datagrams have woken. <see cref="RunInline"/> runs them after the first one, unless they
    /// are moved to other threads.
    /// </summary>
    public ContinuationBatch Batch { get; } = new();

    private static TimeProvider Clock => TimeProvider.System;

    private TimeSpan Elapsed => Clock.GetElapsedTime(_createdAt);

    public void Start()
    {
        lock (_lock)
            _receiveThread = startThread(0);
    }

    /// <summary>Runs a continuation on the calling thread, or posts it if the socket is being closed.</summary>
    /// <param name="generation">The calling thread's generation.</param>
    /// <param name="work">The continuation.</param>
    /// <returns>False if the calling thread was retired and must not use the socket again.</returns>
    public bool RunInline(long generation, IChainableContinuation work)
    {
        var idleState = generation * 2;
        var runningState = idleState + 1;
        Volatile.Write(ref _runCount, _runCount + 1);
        Interlocked.Exchange(ref _state, runningState);
        // After the fence above, either Dispose sees the running state and does not wait, or this thread sees _isClosed.
        if (Volatile.Read(ref _isClosed))
        {
            ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);
            Batch.MoveAllToOtherThreads();
            return TryResumeReceiving(runningState, idleState);
        }

        // Likewise, either the watchdog sees this run, or this thread sees that the watchdog is asleep.
        if (!Volatile.Read(ref _isWatchdogAwake))
            WakeWatchdog();
        RunBatch(work);
        return TryResumeReceiving(runningState, idleState);
    }

    /// <summary>
    /// Waits for the receive thread to exit. The socket must already be closed. To avoid a deadlock, does not wait if the receive thread is
    /// the caller or is running a continuation.
    /// </summary>
    public void Dispose()
    {
        Thread? thread;
        lock (_lock)
        {
            Volatile.Write(ref _isClosed, true);
            Monitor.Pulse(_lock);
            Interlocked.MemoryBarrier();
            Batch.MoveAllToOtherThreads();
            var state = Volatile.Read(ref _state);
            if (IsRunning(state) && TryRetireThread(state))
                return;
            thread = _receiveThread;
        }

        if (thread != Thread.CurrentThread)
            thread?.Join();
    }

    private static bool IsRunning(long state) => (state & 1) != 0;

    /// <summary>Advances to the next generation. Returns false if the continuation has returned in the meantime.</summary>
    private bool TryRetireThread(long runningState) => Interlocked.CompareExchange(ref _state, runningState + 1, runningState) == runningState;

    private TimeSpan GetRemainingCooldown(TimeSpan time) => TimeSpan.FromTicks(Volatile.Read(ref _cooldownEndTicks)) - time;

    private void RunBatch(IChainableContinuation first)
    {
        var batchStart = Elapsed;
        var start = batchStart;
        for (var work = first; work is not null; work = Batch.TakeNext())
        {
            ContinuationChain.Run(work); // may also run a continuation that this one wakes
            var end = Elapsed;
            // Mosaik's own event loops (built-in steps) may run longer than application code before they cause a cooldown.
            var cooldown = ReceiveSchedulingPolicy.ComputeCooldown(GetRemainingCooldown(end), end - start, ContinuationChain.HasRunBuiltInStep);
            Volatile.Write(ref _cooldownEndTicks, (end + cooldown).Ticks);
            if (end - batchStart >= ReceiveSchedulingPolicy.MaxBatchTime)
                Batch.MoveAllToOtherThreads();
            start = end;
        }
    }

    private bool TryResumeReceiving(long runningState, long idleState)
    {
        if (Interlocked.CompareExchange(ref _state, idleState, runningState) == runningState)
            return true;
        _hasStuckThread = false; // this thread was retired and now exits, so its replacement may run continuations inline
        return false;
    }

    private void WakeWatchdog()
    {
        lock (_lock)
        {
            if (_watchdog is null && !_isClosed)
            {
                _watchdog = new Thread(RunWatchdog) { IsBackground = true, Name = watchdogName };
                _watchdog.UnsafeStart();
            }

            Monitor.Pulse(_lock);
        }
    }

    /// <summary>
    /// Checks the receive thread periodically. If no continuation has started since the previous check, sleeps until signaled, so that a
    /// mostly idle node does not wake this thread repeatedly.
    /// </summary>
    private void RunWatchdog()
    {
        var runsAtLastCheck = 0L;
        lock (_lock)
        {
            while (!_isClosed)
            {
                Volatile.Write(ref _isWatchdogAwake, true);
                if (Monitor.Wait(_lock, watchInterval))
                    continue; // signaled early: wait for a full interval again
                var runCount = Volatile.Read(ref _runCount);
                if (runCount != runsAtLastCheck)
                {
                    runsAtLastCheck = runCount;
                    continue;
                }

                // Replace the thread if it is still running the same continuation as at the previous check.
                var state = Volatile.Read(ref _state);
                if (IsRunning(state) && Volatile.Read(ref _runCount) == runsAtLastCheck)
                    ReplaceThread(state);
                Volatile.Write(ref _isWatchdogAwake, false);
                Interlocked.MemoryBarrier();

                // RunInline increments _runCount before it sets _state. Check both, because a continuation that was already counted may
                // have just started without waking the watchdog.
                if (!_isClosed && Volatile.Read(ref _runCount) == runsAtLastCheck && !IsRunning(Volatile.Read(ref _state)))
                    Monitor.Wait(_lock);
                runsAtLastCheck = Volatile.Read(ref _runCount); // waking up counts as the first check
            }
        }
    }

    private void ReplaceThread(long state)
    {
        if (_isClosed)
            return;
        _hasStuckThread = true;
        if (TryRetireThread(state))
            _receiveThread = startThread((state + 1) / 2);
        else
            _hasStuckThread = false;
        Batch.MoveAllToOtherThreads();
    }
}
