namespace Mosaik.Primitives;

/// <summary>Functions for <see cref="TimeSpan"/>, which <see cref="Math"/> does not provide.</summary>
internal static class TimeMath
{
    public static TimeSpan Min(TimeSpan x, TimeSpan y) => x < y ? x : y;

    public static TimeSpan Max(TimeSpan x, TimeSpan y) => x > y ? x : y;

    /// <summary>Returns the earlier of two deadlines, where null means no deadline.</summary>
    public static TimeSpan? Earliest(TimeSpan? x, TimeSpan? y) => x is null || y < x ? y : x;

    /// <summary>Rounds a time down to a multiple of an interval. Periodic timers that are rounded in this way share one wake-up.</summary>
    public static TimeSpan RoundDown(TimeSpan time, TimeSpan interval) => new(time.Ticks - (time.Ticks % interval.Ticks));
}
