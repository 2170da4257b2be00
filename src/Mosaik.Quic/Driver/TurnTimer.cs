using Mosaik.Waiting;

namespace Mosaik.Quic.Driver;

/// <summary>The clock of an endpoint, and its one timer. Belongs to the owner of the turn, but for the timer's own thread.</summary>
internal sealed class TurnTimer : IDisposable
{
    /// <summary>Timers of the system have a longest time, some seven weeks. One that fires too early is armed again.</summary>
    private static readonly TimeSpan LongestTimer = TimeSpan.FromDays(1);

    /// <summary>An armed timer is moved only by at least this much, as when an idle connection's heartbeat has been acknowledged.</summary>
    private static readonly TimeSpan MinPostponement = TimeSpan.FromMilliseconds(250);

    /// <summary>The minimum interval between postponements, which limits wake-ups of the timer thread.</summary>
    private static readonly TimeSpan PostponementInterval = TimeSpan.FromMilliseconds(50);

    private readonly TimeProvider _clock;
    private readonly long _epoch;
    private readonly bool _isRounding;
    private readonly Action _due;
    private readonly ITimer _timer;
    private TimeSpan? _armedFor;
    private TimeSpan _mayPostponeAt;
    private bool _hasFired;

    /// <summary>Makes the timer, which is not armed.</summary>
    /// <param name="clock">The time.</param>
    /// <param name="due">Called when it fires, on a thread of the clock.</param>
    public TurnTimer(TimeProvider clock, Action due)
    {
        (_clock, _due) = (clock, due);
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
        // It fires once, and may do so a little before its time.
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
        else if (due > LongestTimer)
            due = LongestTimer;
        // The system's timers count whole milliseconds and cut: rounded up, they do not fire in vain.
        if (_isRounding)
            due = TimeSpan.FromMilliseconds(Math.Ceiling(due.TotalMilliseconds));
        // Compared as rounded: a deadline that moves on with every packet would wake the system's timer thread each
        // time.
        if (_armedFor is { } armed && armed <= now + due)
        {
            if (now + due < armed + MinPostponement || now < _mayPostponeAt)
                return;
            _mayPostponeAt = now + PostponementInterval;
        }

        _armedFor = now + due;
        _timer.Change(due, Timeout.InfiniteTimeSpan);
    }

    /// <summary>It fires no more.</summary>
    public void Dispose() => _timer.Dispose();

    private void OnFired()
    {
        Volatile.Write(ref _hasFired, true);
        _due();
    }
}
