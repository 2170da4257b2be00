namespace Mosaik.Collections.Protocol.Caching;

/// <summary>
/// The time that orders writes, in ticks: a hybrid logical clock that begins at the wall clock, and goes on from the fastest one that it has
/// heard. Nodes that have met agree within the time that a message takes, whatever their wall clocks say.
/// </summary>
/// <param name="offset">The wall clock's ticks at the monotonic time zero.</param>
internal sealed class CacheClock(long offset)
{
    /// <summary>Far beyond the year 9999, and far from an overflow.</summary>
    public const long Latest = 1L << 62;

    private long _offset = offset;
    private long _last;

    /// <summary>No stamp that was made or heard is later.</summary>
    public long Read(TimeSpan now) => _last = Math.Max(_last, now.Ticks + _offset);

    /// <summary>A stamp that is later than all before.</summary>
    public long Next(TimeSpan now) => _last = Math.Max(_last + 1, now.Ticks + _offset);

    /// <summary>Takes the time of a message.</summary>
    /// <returns>How long it seems to have been under way.</returns>
    public TimeSpan Hear(long clock, TimeSpan now)
    {
        _offset = Math.Max(_offset, clock - now.Ticks);
        return TimeSpan.FromTicks(Read(now) - clock);
    }
}
