using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>A timer that wakes a loop at or before its next deadline.</summary>
/// <remarks>
/// The timer is never postponed, because one spurious wake-up is cheaper than rescheduling on every iteration. Only the loop may call
/// <see cref="Set"/>.
/// </remarks>
internal sealed class Alarm : IAsyncDisposable
{
    /// <summary>BCL timers support at most about 49 days.</summary>
    private static readonly TimeSpan LongestTimer = TimeSpan.FromDays(40);

    private readonly Action _ring;
    private readonly ITimer _timer;
    private TimeSpan _at = TimeSpan.MaxValue;
    private int _rang;

    /// <summary>Creates an alarm that is not yet set.</summary>
    /// <param name="timeProvider">The clock.</param>
    /// <param name="ring">Wakes the loop. It may be called on any thread.</param>
    public Alarm(TimeProvider timeProvider, Action ring)
    {
        _ring = ring;
        _timer = timeProvider.StartTimer(
            static self => ((Alarm)self!).OnTimer(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Ensures that the alarm fires no later than <paramref name="at"/>.</summary>
    public void Set(TimeSpan at, TimeSpan now)
    {
        if (Interlocked.Exchange(ref _rang, 0) != 0)
            _at = TimeSpan.MaxValue;
        if (at >= _at)
            return;
        _at = at;
        var left = at - now < LongestTimer ? at - now : LongestTimer;
        // Round up: timers truncate to milliseconds, and a loop that wakes too early would spin.
        _timer.Change(
            left <= TimeSpan.Zero ? TimeSpan.Zero : TimeSpan.FromMilliseconds(Math.Ceiling(left.TotalMilliseconds)),
            Timeout.InfiniteTimeSpan);
    }

    public ValueTask DisposeAsync() => _timer.DisposeAsync();

    private void OnTimer()
    {
        Volatile.Write(ref _rang, 1);
        _ring();
    }
}
