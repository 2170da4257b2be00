using Mosaik.Waiting;

namespace Mosaik.Quic.Driver;

/// <summary>
/// Provides an endpoint's clock and the single timer that wakes its event loop. The caller must hold the <see cref="DriverLock"/>. Only the
/// timer callback runs without the lock.
/// </summary>
internal sealed class EventLoopTimer : IDisposable
{
    /// <summary>
    /// The longest delay that is passed to the system timer, whose limit is about seven weeks. For a later deadline, the timer fires early
    /// and is rearmed.
    /// </summary>
    private static readonly TimeSpan MaxDueTime = TimeSpan.FromDays(1);

    /// <summary>
    /// When the deadline moves later, the timer is rescheduled only if the difference is at least this large. Otherwise the timer is left
    /// to fire early. A large move occurs, for example, when an idle connection's heartbeat is acknowledged.
    /// </summary>
    private static readonly TimeSpan MinPostponement = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The minimum time between two postponements of the timer. Rescheduling can wake the timer thread, so its rate is limited.
    /// </summary>
    private static readonly TimeSpan PostponementInterval = TimeSpan.FromMilliseconds(50);

    private readonly TimeProvider _clock;
    private readonly long _epoch;
    private readonly bool _roundsToMilliseconds;
    private readonly Action _onFired;
    private readonly ITimer _timer;
    private TimeSpan? _armedDeadline;
    private TimeSpan _nextPostponementAt;
    private bool _hasFired;

    public EventLoopTimer(TimeProvider clock, Action onFired)
    {
        (_clock, _onFired) = (clock, onFired);
        _roundsToMilliseconds = ReferenceEquals(clock, TimeProvider.System);
        _epoch = clock.GetTimestamp();
        _timer = clock.StartTimer(
            static timer => ((EventLoopTimer)timer!).OnFired(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The time since an arbitrary epoch.</summary>
    public TimeSpan Elapsed => _clock.GetElapsedTime(_epoch);

    /// <summary>
    /// Ensures that the timer fires by <paramref name="deadline"/>, where <see cref="TimeSpan.MaxValue"/> means no deadline. The timer may
    /// fire earlier, because it is not rescheduled for every change to a later deadline.
    /// </summary>
    public void Arm(TimeSpan now, TimeSpan deadline)
    {
        // The timer is one-shot. After it has fired, it must be armed again even if the deadline has not passed yet.
        if (Volatile.Read(ref _hasFired))
        {
            Volatile.Write(ref _hasFired, false);
            _armedDeadline = null;
        }

        if (deadline == TimeSpan.MaxValue)
            return;
        var dueTime = deadline - now;
        if (dueTime < TimeSpan.Zero)
            dueTime = TimeSpan.Zero;
        else if (dueTime > MaxDueTime)
            dueTime = MaxDueTime;
        // System timers truncate to milliseconds. Round up so that the timer does not fire before the deadline.
        if (_roundsToMilliseconds)
            dueTime = TimeSpan.FromMilliseconds(Math.Ceiling(dueTime.TotalMilliseconds));
        // Compare rounded values. Otherwise a deadline that changes with every packet would wake the timer thread each time.
        if (_armedDeadline is { } armedDeadline && armedDeadline <= now + dueTime)
        {
            if (now + dueTime < armedDeadline + MinPostponement || now < _nextPostponementAt)
                return;
            _nextPostponementAt = now + PostponementInterval;
        }

        _armedDeadline = now + dueTime;
        _timer.Change(dueTime, Timeout.InfiniteTimeSpan);
    }

    public void Dispose() => _timer.Dispose();

    private void OnFired()
    {
        Volatile.Write(ref _hasFired, true);
        _onFired();
    }
}
