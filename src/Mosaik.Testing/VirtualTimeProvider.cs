namespace Mosaik.Testing;

/// <summary>The virtual clock of a simulation. Only the scheduler advances it.</summary>
internal sealed class VirtualTimeProvider(DateTimeOffset start) : TimeProvider
{
    // As in production, timestamps are never zero, because some code uses 0 to mean "never".
    private const long FirstTimestamp = TimeSpan.TicksPerSecond;

    private readonly Lock _lock = new();
    private readonly PriorityQueue<TimerQueueEntry, (long Due, long Sequence)> _queue = new();
    private long _nowTicks;
    private long _sequence;
    private int _stepsAtThisInstant;

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

    public TimeSpan Now => TimeSpan.FromTicks(Volatile.Read(ref _nowTicks));

    public int PendingTimerCount { get; private set; }

    public int QueueEntryCount
    {
        get
        {
            lock (_lock)
                return _queue.Count;
        }
    }

    public TimeSpan? NextDueTime
    {
        get
        {
            lock (_lock)
                return TryPeek(out var dueTime) ? TimeSpan.FromTicks(dueTime) : null;
        }
    }

    public override DateTimeOffset GetUtcNow() => start + Now;

    public override long GetTimestamp() => FirstTimestamp + Volatile.Read(ref _nowTicks);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        ArgumentNullException.ThrowIfNull(callback);
        var timer = new VirtualTimer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    /// <summary>Advances the clock to the next timer and fires it. Returns false if no timer is due by <paramref name="deadline"/>.</summary>
    public bool TryFireNext(TimeSpan deadline)
    {
        VirtualTimer timer;
        lock (_lock)
        {
            if (!TryPeek(out var dueTime) || dueTime > deadline.Ticks)
                return false;
            timer = _queue.Dequeue().Timer;
            MoveTo(dueTime);
            timer.Sequence = 0;
            PendingTimerCount--;
            if (timer.Period > TimeSpan.Zero)
                Arm(timer, timer.Period);
        }

        timer.Fire();
        return true;
    }

    public void AdvanceTo(TimeSpan time)
    {
        lock (_lock)
            MoveTo(Math.Max(_nowTicks, time.Ticks));
    }

    /// <summary>Counts a scheduler step. Returns the steps since the clock last advanced, for livelock detection.</summary>
    public int CountStep() => ++_stepsAtThisInstant;

    private void MoveTo(long ticks)
    {
        if (ticks == _nowTicks)
            return;
        Volatile.Write(ref _nowTicks, ticks);
        _stepsAtThisInstant = 0;
    }

    private bool TryPeek(out long dueTime)
    {
        while (_queue.TryPeek(out var entry, out var key))
        {
            dueTime = key.Due;
            if (entry.Sequence == entry.Timer.Sequence)
                return true;
            _queue.Dequeue(); // stale entry: the timer was rescheduled or stopped
        }

        dueTime = 0;
        return false;
    }

    private void Arm(VirtualTimer timer, TimeSpan dueTime)
    {
        timer.Sequence = ++_sequence;
        PendingTimerCount++;
        _queue.Enqueue(new TimerQueueEntry(timer, _sequence), (_nowTicks + Math.Max(0, dueTime.Ticks), _sequence));

        // A stopped or rescheduled timer leaves a stale entry behind. Clean up once such entries are most of a large queue.
        if (_queue.Count > 1024 && _queue.Count > 4 * PendingTimerCount)
            RemoveStaleEntries();
    }

    private void Disarm(VirtualTimer timer)
    {
        if (timer.Sequence == 0)
            return;
        timer.Sequence = 0;
        PendingTimerCount--;
    }

    private void RemoveStaleEntries()
    {
        var pending = _queue.UnorderedItems.Where(static item => item.Element.Sequence == item.Element.Timer.Sequence).ToArray();
        _queue.Clear(); // keeps the capacity
        _queue.EnqueueRange(pending);
    }

    private readonly record struct TimerQueueEntry(VirtualTimer Timer, long Sequence);

    private sealed class VirtualTimer(VirtualTimeProvider owner, TimerCallback callback, object? state) : ITimer
    {
        private bool _disposed;

        /// <summary>The sequence number of the timer's current queue entry, or 0 if the timer is stopped.</summary>
        public long Sequence { get; set; }

        public TimeSpan Period { get; private set; }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (owner._lock)
            {
                if (_disposed)
                    return false;
                owner.Disarm(this);
                Period = period;
                if (dueTime != Timeout.InfiniteTimeSpan)
                    owner.Arm(this, dueTime);
                return true;
            }
        }

        public void Fire() => callback(state);

        public void Dispose()
        {
            lock (owner._lock)
            {
                _disposed = true;
                owner.Disarm(this);
            }
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
