namespace Mosaik.Testing;

/// <summary>
/// Runs scheduled actions with a single timer, ordered by due time and then by insertion. The actions run in the timer's callback, which in
/// a simulation is on the simulation thread.
/// </summary>
internal sealed class DelayedActionQueue : IDisposable
{
    private readonly Lock _lock = new();
    private readonly TimeProvider _timeProvider;
    private readonly long _startTimestamp;
    private readonly PriorityQueue<DelayedAction, (long Due, long Sequence)> _queue = new();
    private readonly ITimer _timer;
    private long _sequence;
    private long _timerDueTicks = long.MaxValue;
    private bool _isRunning;

    public DelayedActionQueue(TimeProvider timeProvider)
    {
        _timeProvider = timeProvider;
        _startTimestamp = timeProvider.GetTimestamp();
        _timer = timeProvider.CreateTimer(
            static self => ((DelayedActionQueue)self!).Run(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The time elapsed since this instance was created.</summary>
    public TimeSpan Now => _timeProvider.GetElapsedTime(_startTimestamp);

    /// <summary>Schedules an action. An overdue action runs as soon as possible, but never inside this call.</summary>
    public void ScheduleAt(TimeSpan time, Action action) => ScheduleAt(time, new DelegateAction(action));

    /// <inheritdoc cref="ScheduleAt(TimeSpan, Action)"/>
    public void ScheduleAt(TimeSpan time, DelayedAction action)
    {
        lock (_lock)
        {
            _queue.Enqueue(action, (time.Ticks, ++_sequence));
            if (!_isRunning)
                ArmTimer();
        }
    }

    public void ScheduleAfter(TimeSpan delay, Action action) => ScheduleAt(Now + delay, action);

    public void Dispose()
    {
        lock (_lock)
        {
            _queue.Clear();
            _timer.Dispose();
        }
    }

    private void Run()
    {
        lock (_lock)
        {
            if (_isRunning)
                return; // a real timer can fire while its previous callback is still running
            _isRunning = true;
        }

        while (true)
        {
            DelayedAction action;
            lock (_lock)
            {
                if (!_queue.TryPeek(out action!, out var key) || key.Due > Now.Ticks) // action is not null if TryPeek succeeds
                {
                    _isRunning = false;
                    _timerDueTicks = long.MaxValue;
                    ArmTimer();
                    return;
                }

                _queue.Dequeue();
            }

            action.Run();
        }
    }

    private void ArmTimer()
    {
        if (!_queue.TryPeek(out _, out var key) || key.Due >= _timerDueTicks)
            return;
        _timerDueTicks = key.Due;
        var dueIn = TimeSpan.FromTicks(Math.Max(0, key.Due - Now.Ticks));

        // Real timers truncate to milliseconds, so without rounding up they would repeatedly fire too early.
        if (ReferenceEquals(_timeProvider, TimeProvider.System))
            dueIn = TimeSpan.FromMilliseconds(Math.Ceiling(dueIn.TotalMilliseconds));
        _timer.Change(dueIn, Timeout.InfiniteTimeSpan);
    }

    private sealed class DelegateAction(Action action) : DelayedAction
    {
        public override void Run() => action();
    }
}
