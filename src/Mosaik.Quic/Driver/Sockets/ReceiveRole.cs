using Mosaik.Quic.Turns;
using Mosaik.Waiting;

namespace Mosaik.Quic.Driver.Sockets;

/// <summary>
/// Says which thread receives from a socket, and lets that thread run the continuation that a datagram of its own has made
/// ready: waking another thread for it takes longer than most continuations run.
/// </summary>
/// <remarks>
/// <para>
/// A continuation is user code, which may take its time, wait for the network or close the endpoint. So the thread keeps its
/// role only as long as it comes back soon: a watch, which sleeps while there is nothing to watch, gives the role to a new
/// thread when one run outlasts a whole <see cref="ArrivalPolicy.WatchInterval"/>. The old one ends when its continuation
/// returns. There is at most one such thread, as nothing is run here while it is missing. And slow runs are followed by a rest
/// (<see cref="ArrivalPolicy.RestAfter"/>).
/// </para>
/// <para>
/// One number holds it all: the thread's term, times two, plus one while it runs a continuation. Whoever changes it by
/// compare-and-swap has decided: the thread that comes back, the watch that replaces it, or the one who closes.
/// </para>
/// </remarks>
internal sealed class ReceiveRole : IDisposable
{
    private readonly object _lock = new();
    private readonly Func<long, Thread> _startThread;
    private readonly string _name;
    private readonly TimeSpan _watchInterval;
    private readonly long _epoch = Clock.GetTimestamp();
    private Thread? _holder;
    private Thread? _watch;
    private bool _isClosed;
    private bool _isWatching;
    private long _state;
    private long _runs;
    private long _restsUntil;
    private volatile bool _isMissing;

    /// <summary>Makes the role; nobody has it yet.</summary>
    /// <param name="startThread">Makes and starts a thread that receives as long as it has the role of the given term.</param>
    /// <param name="name">The name of the watching thread.</param>
    /// <param name="watchInterval">How long a continuation may run before its thread is replaced.</param>
    public ReceiveRole(Func<long, Thread> startThread, string name, TimeSpan watchInterval)
    {
        _startThread = startThread;
        _name = name;
        _watchInterval = watchInterval;
    }

    /// <summary>Whether the thread that has the role may run a continuation now.</summary>
    public bool MayRun => !_isMissing && ArrivalPolicy.IsRested(OwedAt(Elapsed));

    private static TimeProvider Clock => TimeProvider.System;

    private TimeSpan Elapsed => Clock.GetElapsedTime(_epoch);

    /// <summary>Starts the first thread.</summary>
    public void Start()
    {
        lock (_lock)
            _holder = _startThread(0);
    }

    /// <summary>Runs a continuation on the calling thread, or posts it if the socket is being closed.</summary>
    /// <param name="term">The caller's term.</param>
    /// <param name="work">The continuation.</param>
    /// <returns>False if the caller has lost the role: it must not touch the socket again.</returns>
    public bool Run(long term, IPoolWork work)
    {
        var (idle, running) = (term * 2, (term * 2) + 1);
        Volatile.Write(ref _runs, _runs + 1);
        Interlocked.Exchange(ref _state, running);
        // Behind that fence: either Dispose sees that a continuation may run, and does not wait, or it is seen here.
        if (Volatile.Read(ref _isClosed))
        {
            ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: false);
            return TryReturn(running, idle);
        }

        // The same with the watch: either it sees this run, or it is seen to sleep.
        if (!Volatile.Read(ref _isWatching))
            WakeWatch();
        var start = Elapsed;
        PoolTurn.Run(work);
        var end = Elapsed;
        Volatile.Write(ref _restsUntil, (end + ArrivalPolicy.RestAfter(OwedAt(end), end - start)).Ticks);
        return TryReturn(running, idle);
    }

    /// <summary>
    /// Waits until no thread receives any more. The socket is closed already, which wakes the one that has the role, unless
    /// it is the caller or runs a continuation, which may be waiting for the caller.
    /// </summary>
    public void Dispose()
    {
        Thread? holder;
        lock (_lock)
        {
            Volatile.Write(ref _isClosed, true);
            Monitor.Pulse(_lock);
            Interlocked.MemoryBarrier();
            var state = Volatile.Read(ref _state);
            if (IsRunning(state) && Interlocked.CompareExchange(ref _state, state + 1, state) == state)
                return;
            holder = _holder;
        }

        if (holder != Thread.CurrentThread)
            holder?.Join();
    }

    private static bool IsRunning(long state) => (state & 1) != 0;

    private TimeSpan OwedAt(TimeSpan time) => TimeSpan.FromTicks(Volatile.Read(ref _restsUntil)) - time;

    private bool TryReturn(long running, long idle)
    {
        if (Interlocked.CompareExchange(ref _state, idle, running) == running)
            return true;
        _isMissing = false;
        return false;
    }

    private void WakeWatch()
    {
        lock (_lock)
        {
            if (_watch is null && !_isClosed)
            {
                _watch = new Thread(Watch) { IsBackground = true, Name = _name };
                _watch.UnsafeStart();
            }

            Monitor.Pulse(_lock);
        }
    }

    /// <summary>It goes to sleep after one visit without news: each visit is a wake-up, for every datagram of an idle node.</summary>
    private void Watch()
    {
        var seen = 0L;
        lock (_lock)
        {
            while (!_isClosed)
            {
                Volatile.Write(ref _isWatching, true);
                if (Monitor.Wait(_lock, _watchInterval))
                    continue; // a late wake-up must not shorten the interval
                if (Volatile.Read(ref _runs) is var runs && runs != seen)
                {
                    seen = runs;
                    continue;
                }

                // The same run as at the visit before, and still that one now.
                var state = Volatile.Read(ref _state);
                if (IsRunning(state) && Volatile.Read(ref _runs) == seen)
                    Replace(state);
                Volatile.Write(ref _isWatching, false);
                Interlocked.MemoryBarrier();

                // A run is counted before it begins, so one that was already counted may have begun just now, without a wake-up.
                if (!_isClosed && Volatile.Read(ref _runs) == seen && !IsRunning(Volatile.Read(ref _state)))
                    Monitor.Wait(_lock);
                seen = Volatile.Read(ref _runs); // waking up counts as the first visit
            }
        }
    }

    private void Replace(long state)
    {
        if (_isClosed)
            return;
        _isMissing = true;
        if (Interlocked.CompareExchange(ref _state, state + 1, state) == state)
            _holder = _startThread((state + 1) / 2);
        else
            _isMissing = false;
    }
}
