namespace Mosaik.Caching.Protocol;

/// <summary>
/// A hybrid logical clock that orders writes, in units of 100 ns. It starts at the wall clock and jumps forward to any later clock that it
/// receives. Connected nodes therefore agree to within the message latency, regardless of clock skew.
/// </summary>
/// <param name="offset">The wall-clock ticks at monotonic time zero.</param>
internal sealed class CacheClock(long offset)
{
    /// <summary>The largest valid stamp: far beyond the year 9999, and far from an overflow.</summary>
    public const long MaxStamp = 1L << 62;

    private long _offset = offset;
    private long _last;

    /// <summary>Returns the current time, which is not before any stamp that was issued or received.</summary>
    public long Read(TimeSpan now) => _last = Math.Max(_last, now.Ticks + _offset);

    /// <summary>Issues a stamp that is later than all previous stamps.</summary>
    public long Next(TimeSpan now) => _last = Math.Max(_last + 1, now.Ticks + _offset);

    /// <summary>Advances the clock to that of a received message.</summary>
    /// <returns>The apparent transit time of the message.</returns>
    public TimeSpan Observe(long clock, TimeSpan now)
    {
        _offset = Math.Max(_offset, clock - now.Ticks);
        return TimeSpan.FromTicks(Read(now) - clock);
    }
}
