namespace Mosaik.Waiting;

/// <summary>
/// An awaitable auto-reset event. Multiple calls to <see cref="Set"/> before a wait coalesce into one. Only one wait
/// may be pending at a time.
/// </summary>
/// <remarks>
/// A signal is never lost: it completes either the pending wait or the next one. Continuations are posted to the
/// scheduler passed to the constructor, including on cancellation and timeout. Waiting does not allocate in steady
/// state, because all timeouts reuse one timer, which is stopped while no wait is pending.
/// </remarks>
internal sealed class Signal
{
    // System timers have millisecond resolution and a limit of about 49 days. OnTimer restarts the timer for any remaining time.
    private static readonly TimeSpan MinSystemTimerDelay = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan MaxTimerDelay = TimeSpan.FromDays(40);

    private readonly Lock _lock = new();
    private readonly TimeProvider _timeProvider;
    private readonly Waiter _waiter;
    private ITimer? _timer;
    private bool _isSet;
    private bool _isWaiting; // until the wait is signaled, canceled or timed out
    private bool _isWaiterInUse; // longer: until the caller has consumed the wait's result
    private bool _hasDeadline;
    private long _waitId;
    private long _startedAt;
    private TimeSpan _timeout;

    /// <summary>Creates a signal that is not set.</summary>
    /// <param name="scheduler">Where continuations run; <see cref="TaskScheduler.Default"/> if null.</param>
    /// <param name="timeProvider">The clock for timeouts; <see cref="TimeProvider.System"/> if null.</param>
    public Signal(TaskScheduler? scheduler = null, TimeProvider? timeProvider = null)
    {
        _timeProvider = timeProvider ?? TimeProvider.System;
        _waiter = new Waiter(this, scheduler ?? TaskScheduler.Default);
    }

    /// <summary>Completes the pending wait or, if there is none, makes the next wait complete immediately.</summary>
    public void Set()
    {
        if (ClaimWaiterOrStoreSignal())
            _waiter.Succeed(true);
    }

    /// <summary>
    /// Sets the signal, and queues the waiter behind all pending thread pool work. The waiter can then process the results of that work in
    /// one batch.
    /// </summary>
    internal void SetDeferred()
    {
        if (ClaimWaiterOrStoreSignal())
            _waiter.SucceedAndQueueLast(true);
    }

    /// <summary>
    /// Sets the signal, and lets the waiter resume on the current thread when the caller next awaits (see <see cref="ContinuationChain"/>).
    /// Call this method only shortly before an await.
    /// </summary>
    internal void SetAndRunNext()
    {
        if (ClaimWaiterOrStoreSignal())
            _waiter.SucceedAndRunNext(true);
    }

    /// <summary>Sets the signal and runs the waiter inside this call. The caller must hold no lock, and the waiter must not block.</summary>
    internal void SetInline()
    {
        if (ClaimWaiterOrStoreSignal())
            _waiter.SucceedInline(true);
    }

    /// <summary>Waits until the signal is set.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>Always true.</returns>
    /// <exception cref="InvalidOperationException">Another wait is pending.</exception>
    public ValueTask<bool> WaitAsync(CancellationToken cancellationToken = default) =>
        WaitAsync(Timeout.InfiniteTimeSpan, cancellationToken);

    /// <summary>Waits until the signal is set or a timeout elapses.</summary>
    /// <param name="timeout">
    /// How long to wait, or <see cref="Timeout.InfiniteTimeSpan"/> to wait indefinitely. With zero or any other negative timeout, the
    /// method returns immediately, and consumes the signal if it is set.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>True if the signal was set; false if the timeout elapsed first.</returns>
    /// <exception cref="InvalidOperationException">Another wait is pending.</exception>
    public ValueTask<bool> WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled<bool>(cancellationToken);
        var isInfinite = timeout == Timeout.InfiniteTimeSpan;
        lock (_lock)
        {
            if (_isWaiterInUse)
                throw new InvalidOperationException(
                    "Another wait on this signal is already pending. Await it before you start the next wait.");
            if (_isSet)
            {
                _isSet = false;
                return new ValueTask<bool>(true);
            }

            if (!isInfinite && timeout <= TimeSpan.Zero)
                return new ValueTask<bool>(false);
            _isWaiting = _isWaiterInUse = true;
            _waitId++;
            _waiter.Token = cancellationToken;
            _hasDeadline = !isInfinite;
            if (_hasDeadline)
            {
                _timeout = timeout;
                _startedAt = _timeProvider.GetTimestamp();
            }
        }

        if (!isInfinite)
            StartTimer(timeout);
        _waiter.RegisterCancellation();
        return _waiter.Task;
    }

    private bool ClaimWaiterOrStoreSignal()
    {
        lock (_lock)
        {
            var wasWaiting = _isWaiting;
            _isWaiting = false;
            if (!wasWaiting)
                _isSet = true;
            return wasWaiting;
        }
    }

    private void StartTimer(TimeSpan dueTime)
    {
        if (dueTime < MinSystemTimerDelay && ReferenceEquals(_timeProvider, TimeProvider.System))
            dueTime = MinSystemTimerDelay;
        else if (dueTime > MaxTimerDelay)
            dueTime = MaxTimerDelay;
        if (_timer is null)
            _timer = _timeProvider.StartTimer(
                static self => ((Signal)self!).OnTimer(), this, dueTime, Timeout.InfiniteTimeSpan);
        else
            _timer.Change(dueTime, Timeout.InfiniteTimeSpan);
    }

    private void OnTimer()
    {
        while (true)
        {
            long waitId;
            TimeSpan remainingTime;
            lock (_lock)
            {
                if (!_isWaiting || !_hasDeadline)
                    return;
                waitId = _waitId;
                remainingTime = _timeout - _timeProvider.GetElapsedTime(_startedAt);
                if (remainingTime <= TimeSpan.Zero)
                {
                    _isWaiting = false;
                    break;
                }
            }

            // The timeout has not elapsed yet (the timer may have been set for an earlier wait), so restart the timer. If a new wait starts
            // concurrently, the restart can overwrite the new wait's due time. In that case, loop to set the timer again.
            StartTimer(remainingTime);
            lock (_lock)
            {
                if (waitId == _waitId)
                    return;
            }
        }

        _waiter.Succeed(false);
    }

    /// <summary>The reusable ValueTask source for the pending wait.</summary>
    private sealed class Waiter(Signal owner, TaskScheduler scheduler) : WaitSource<bool>(scheduler)
    {
        protected override void TryCancel(CancellationToken token)
        {
            lock (owner._lock)
            {
                if (!owner._isWaiting || token != Token)
                    return;
                owner._isWaiting = false;
            }

            Fail(new OperationCanceledException(token));
        }

        protected override void OnReleased()
        {
            if (owner._hasDeadline)
                owner._timer?.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            lock (owner._lock)
                owner._isWaiterInUse = false;
        }
    }
}
