namespace Mosaik.Testing;

/// <summary>
/// Runs scheduled actions with a single timer, ordered by due time and then by insertion. The actions run in the timer's callback, which in
/// a simulation is on the simulation thread.
/// </summary>
internal sealed class DelayedActions : IDisposable
{
    private readonly Lock _lock = new();
    private readonly TimeProvider _timeProvider;
    private readonly long _start;
    private readonly PriorityQueue<DelayedAction, (long Due, long Sequence)> _queue = new();
    private readonly ITimer _timer;
    private long _sequence;
    private long _armedFor = long.MaxValue;
    private bool _running;

    public DelayedActions(TimeProvider timeProvider)
    {
        _timeProvider = timeProvider;
        _start = timeProvider.GetTimestamp();
        _timer = timeProvider.CreateTimer(
            static self => ((DelayedActions)self!).Run(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The time elapsed since this instance was created.</summary>
    public TimeSpan Now => _timeProvider.GetElapsedTime(_start);

    /// <summary>Schedules an action. An overdue action runs as soon as possible, but never inside this call.</summary>
    public void At(TimeSpan time, Action action) => At(time, new DelegateAction(action));

    /// <inheritdoc cref="At(TimeSpan, Action)"/>
    public void At(TimeSpan time, DelayedAction action)
    {
        lock (_lock)
        {
            _queue.Enqueue(action, (time.Ticks, ++_sequence));
            if (!_running)
                Arm();
        }
    }

    public void After(TimeSpan delay, Action action) => At(Now + delay, action);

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
            if (_running)
                return; // a real timer can fire while its previous callback is still running
            _running = true;
        }

        while (true)
        {
            DelayedAction action;
            lock (_lock)
            {
                if (!_queue.TryPeek(out action!, out var key) || key.Due > Now.Ticks) // action is not null if TryPeek succeeds
                {
                    _running = false;
                    _armedFor = long.MaxValue;
                    Arm();
                    return;
                }

                _queue.Dequeue();
            }

            action.Run();
        }
    }

    private void Arm()
    {
        if (!_queue.TryPeek(out _, out var key) || key.Due >= _armedFor)
            return;
        _armedFor = key.Due;
        var wait = TimeSpan.FromTicks(Math.Max(0, key.Due - Now.Ticks));

        // Real timers truncate to milliseconds, so without rounding up they would repeatedly fire too early.
        if (ReferenceEquals(_timeProvider, TimeProvider.System))
            wait = TimeSpan.FromMilliseconds(Math.Ceiling(wait.TotalMilliseconds));
        _timer.Change(wait, Timeout.InfiniteTimeSpan);
    }

    private sealed class DelegateAction(Action action) : DelayedAction
    {
        public override void Run() => action();
    }
}
