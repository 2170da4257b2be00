namespace Mosaik.Testing;

/// <summary>
/// The clock of one simulated node. Its monotonic time runs at its own rate, and its wall-clock time can be skewed or
/// jump.
/// </summary>
public sealed class SimulationClock : TimeProvider
{
    private readonly TimeProvider _simulationTime;
    private readonly DateTimeOffset _wallStart;
    private readonly long _startTimestamp;

    internal SimulationClock(TimeProvider simulationTime, double rate, TimeSpan wallOffset)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(rate);
        _simulationTime = simulationTime;
        _wallStart = simulationTime.GetUtcNow();
        _startTimestamp = simulationTime.GetTimestamp();
        Rate = rate;
        WallOffset = wallOffset;
    }

    /// <summary>The number of seconds that this clock advances per second of simulation time.</summary>
    public double Rate { get; }

    /// <summary>
    /// How far the wall clock is ahead of the simulation time. You can increase or decrease the offset at any time.
    /// </summary>
    public TimeSpan WallOffset { get; set; }

    /// <inheritdoc/>
    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    /// <inheritdoc/>
    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => _wallStart + GetScaledElapsedTime() + WallOffset;

    /// <inheritdoc/>
    public override long GetTimestamp() => _startTimestamp + GetScaledElapsedTime().Ticks;

    /// <inheritdoc/>
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        new ScaledTimer(_simulationTime.CreateTimer(callback, state, ToSimulationTime(dueTime), ToSimulationTime(period)), this);

    private TimeSpan GetScaledElapsedTime() => _simulationTime.GetElapsedTime(_startTimestamp) * Rate;

    /// <summary>Converts a duration to simulation time. Rounds up, so that a timer never fires early on this clock.</summary>
    private TimeSpan ToSimulationTime(TimeSpan time) => time == Timeout.InfiniteTimeSpan || time <= TimeSpan.Zero
        ? time
        : TimeSpan.FromTicks((long)Math.Ceiling(time.Ticks / Rate));

    private sealed class ScaledTimer(ITimer inner, SimulationClock clock) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period) =>
            inner.Change(clock.ToSimulationTime(dueTime), clock.ToSimulationTime(period));

        public void Dispose() => inner.Dispose();

        public ValueTask DisposeAsync() => inner.DisposeAsync();
    }
}
