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
/// cooldown period (<see cref="ReceiveSchedulingPolicy.ComputeCooldown"/>).</para> <para>Each replacement thread gets the next generation number. The
/// _state field holds the current generation times two, plus one while a continuation is running. The receive thread, the watchdog and
/// Dispose resolve their races with a compare-and-swap on this field.</para>
/// </remarks>
internal sealed class ReceiveSupervisor : IDisposable
{
    private readonly object _lock = new();
    private readonly Func<long, Thread> _startThread;
    private readonly string _watchdogName;
    private readonly TimeSpan _watchInterval;
    private readonly long _epoch = Clock.GetTimestamp();
    private Thread? _receiveThread;
    private Thread? _watchdog;
    private bool _isClosed;
    private bool _isWatching;
    private long _state;
    private long _runCount;
    private long _cooldownUntil;
    private volatile bool _hasStuckThread;

    /// <summary>Creates the supervisor without starting a thread.</summary>
    /// <param name="startThread">Creates and starts the receive thread for a generation.</param>
    /// <param name="watchdogName">The name of the watchdog thread.</param>
    /// <param name="watchInterval">How long a continuation may run before its thread is replaced.</param>
    public ReceiveSupervisor(Func<long, Thread> startThread, string watchdogName, TimeSpan watchInterval)
    {
        _startThread = startThread;
        _watchdogName = watchdogName;
        _watchInterval = watchInterval;
    }

    /// <summary>Whether the receive thread may run a continuation inline now.</summary>
    public bool CanRunInline => !_hasStuckThread && ReceiveSchedulingPolicy.AllowsInlining(GetRemainingCooldown(Elapsed));

    /// <summary>The continuations that <see cref="RunInline"/> runs after the first one. QueueAll hands the rest to other threads.</summary>
    public ContinuationBatch Batch { get; } = new();

    private static TimeProvider Clock => TimeProvider.System;

    private TimeSpan Elapsed => Clock.GetElapsedTime(_epoch);

    public void Start()
    {
        lock (_lock)
            _receiveThread = _startThread(0);
    }

    /// <summary>Runs a continuation on the calling thread, or posts it if the socket is being closed.</summary>
    /// <param name="generation">The calling thread's generation.</param>
    /// <param name="work">The continuation.</param>
    /// <returns>False if the calling thread was replaced and must not use the socket again.</returns>
    public bool RunInline(long generation, IChainableContinuation work)
    {
        var (idleState, runningState) = (generation * 2, (generation * 2) + 1);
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
        if (!Volatile.Read(ref _isWatching))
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
            if (IsRunning(state) && Interlocked.CompareExchange(ref _state, state + 1, state) == state)
                return;
            thread = _receiveThread;
        }

        if (thread != Thread.CurrentThread)
            thread?.Join();
    }

    private static bool IsRunning(long state) => (state & 1) != 0;

    private TimeSpan GetRemainingCooldown(TimeSpan time) => TimeSpan.FromTicks(Volatile.Read(ref _cooldownUntil)) - time;

    private void RunBatch(IChainableContinuation first)
    {
        var batchStart = Elapsed;
        var start = batchStart;
        for (var work = first; work is not null; work = Batch.TakeNext())
        {
            ContinuationChain.Run(work);
            var end = Elapsed;
            // A built-in step (the event loop of QUIC or of a replicated data type) may run longer than application code.
            var cooldown = ReceiveSchedulingPolicy.ComputeCooldown(GetRemainingCooldown(end), end - start, ContinuationChain.HasRunBuiltInStep);
            Volatile.Write(ref _cooldownUntil, (end + cooldown).Ticks);
            if (end - batchStart >= ReceiveSchedulingPolicy.MaxBatchTime)
                Batch.MoveAllToOtherThreads();
            start = end;
        }
    }

    private bool TryResumeReceiving(long runningState, long idleState)
    {
        if (Interlocked.CompareExchange(ref _state, idleState, runningState) == runningState)
            return true;
        _hasStuckThread = false;
        return false;
    }

    private void WakeWatchdog()
    {
        lock (_lock)
        {
            if (_watchdog is null && !_isClosed)
            {
                _watchdog = new Thread(RunWatchdog) { IsBackground = true, Name = _watchdogName };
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
                Volatile.Write(ref _isWatching, true);
                if (Monitor.Wait(_lock, _watchInterval))
                    continue; // signaled early: wait for a full interval again
                if (Volatile.Read(ref _runCount) is var runCount && runCount != runsAtLastCheck)
                {
                    runsAtLastCheck = runCount;
                    continue;
                }

                // Replace the thread if it is still running the same continuation as at the previous check.
                var state = Volatile.Read(ref _state);
                if (IsRunning(state) && Volatile.Read(ref _runCount) == runsAtLastCheck)
                    ReplaceThread(state);
                Volatile.Write(ref _isWatching, false);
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
        if (Interlocked.CompareExchange(ref _state, state + 1, state) == state)
            _receiveThread = _startThread((state + 1) / 2);
        else
            _hasStuckThread = false;
        Batch.MoveAllToOtherThreads();
    }
}
