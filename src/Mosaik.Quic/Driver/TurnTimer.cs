using Mosaik.Waiting;

namespace Mosaik.Quic.Driver;

/// <summary>An endpoint's clock and its single timer. Requires the driver lock (<see cref="TurnGate"/>), except in the timer callback.</summary>
internal sealed class TurnTimer : IDisposable
{
    /// <summary>Stays below the system timers' limit of about seven weeks. A timer that fires early is rearmed.</summary>
    private static readonly TimeSpan MaxDueTime = TimeSpan.FromDays(1);

    /// <summary>
    /// An armed timer is postponed only by at least this much, for example after an idle connection's heartbeat is acknowledged.
    /// </summary>
    private static readonly TimeSpan MinPostponement = TimeSpan.FromMilliseconds(250);

    /// <summary>The minimum interval between postponements, which limits wake-ups of the timer thread.</summary>
    private static readonly TimeSpan PostponementInterval = TimeSpan.FromMilliseconds(50);

    private readonly TimeProvider _clock;
    private readonly long _epoch;
    private readonly bool _isRounding;
    private readonly Action _callback;
    private readonly ITimer _timer;
    private TimeSpan? _armedFor;
    private TimeSpan _mayPostponeAt;
    private bool _hasFired;

    /// <summary>Creates the timer without arming it.</summary>
    /// <param name="clock">The time source.</param>
    /// <param name="due">Called on a timer thread when the timer fires.</param>
    public TurnTimer(TimeProvider clock, Action due)
    {
        (_clock, _callback) = (clock, due);
        _isRounding = ReferenceEquals(clock, TimeProvider.System);
        _epoch = clock.GetTimestamp();
        _timer = clock.StartTimer(
            static timer => ((TurnTimer)timer!).OnFired(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>The time since an arbitrary epoch.</summary>
    public TimeSpan Elapsed => _clock.GetElapsedTime(_epoch);

    /// <summary>Arms the timer if the deadline is earlier, or much later, than its due time. It may fire too early.</summary>
    public void Arm(TimeSpan now, TimeSpan next)
    {
        // The timer is one-shot and may fire slightly early.
        if (Volatile.Read(ref _hasFired))
        {
            Volatile.Write(ref _hasFired, false);
            _armedFor = null;
        }

        if (next == TimeSpan.MaxValue)
            return;
        var due = next - now;
        if (due < TimeSpan.Zero)
            due = TimeSpan.Zero;
        else if (due > MaxDueTime)
            due = MaxDueTime;
        // System timers truncate to milliseconds. Round up so that the timer does not fire before the deadline.
        if (_isRounding)
            due = TimeSpan.FromMilliseconds(Math.Ceiling(due.TotalMilliseconds));
        // Compare rounded values. Otherwise a deadline that changes with every packet would wake the timer thread each time.
        if (_armedFor is { } armed && armed <= now + due)
        {
            if (now + due < armed + MinPostponement || now < _mayPostponeAt)
                return;
            _mayPostponeAt = now + PostponementInterval;
        }

        _armedFor = now + due;
        _timer.Change(due, Timeout.InfiniteTimeSpan);
    }

    public void Dispose() => _timer.Dispose();

    private void OnFired()
    {
        Volatile.Write(ref _hasFired, true);
        _callback();
    }
}
