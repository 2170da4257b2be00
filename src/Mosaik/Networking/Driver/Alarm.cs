using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>A timer that wakes a loop at or before its next deadline.</summary>
/// <remarks>
/// The timer is only ever moved earlier, because one spurious wake-up is cheaper than rescheduling on every iteration. Only the loop may
/// call <see cref="Set"/>.
/// </remarks>
internal sealed class Alarm : IAsyncDisposable
{
    /// <summary>BCL timers support at most about 49 days.</summary>
    private static readonly TimeSpan MaxTimerDelay = TimeSpan.FromDays(40);

    private readonly Action _wake;
    private readonly ITimer _timer;
    private TimeSpan _dueAt = TimeSpan.MaxValue;
    private int _fired;

    /// <summary>Creates an alarm that is not yet set.</summary>
    /// <param name="timeProvider">The clock.</param>
    /// <param name="wake">Wakes the loop. It may be called on any thread.</param>
    public Alarm(TimeProvider timeProvider, Action wake)
    {
        _wake = wake;
        _timer = timeProvider.StartTimer(
            static self => ((Alarm)self!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Ensures that the alarm fires no later than <paramref name="dueAt"/>.</summary>
    public void Set(TimeSpan dueAt, TimeSpan now)
    {
        if (Interlocked.Exchange(ref _fired, 0) != 0)
            _dueAt = TimeSpan.MaxValue;
        if (dueAt >= _dueAt)
            return;
        _dueAt = dueAt;
        var remaining = dueAt - now < MaxTimerDelay ? dueAt - now : MaxTimerDelay;
        // Round up: timers truncate to milliseconds, and a loop that wakes too early would spin.
        _timer.Change(
            remaining <= TimeSpan.Zero ? TimeSpan.Zero : TimeSpan.FromMilliseconds(Math.Ceiling(remaining.TotalMilliseconds)),
            Timeout.InfiniteTimeSpan);
    }

    public ValueTask DisposeAsync() => _timer.DisposeAsync();

    private void OnTimer()
    {
        Volatile.Write(ref _fired, 1);
        _wake();
    }
}
