namespace Mosaik.Caching.Protocol;

/// <summary>
/// A hybrid logical clock that orders writes, in units of 100 ns. It starts at the wall-clock time and jumps forward whenever a message
/// carries a later timestamp. The clocks of connected nodes therefore differ by at most the message latency, regardless of clock skew.
/// </summary>
/// <param name="offset">The difference between the wall clock and the monotonic clock, in ticks.</param>
internal sealed class CacheClock(long offset)
{
    /// <summary>The largest valid timestamp. It is well past the year 9999, but small enough to avoid arithmetic overflow.</summary>
    public const long MaxTimestamp = 1L << 62;

    private long _offset = offset;
    private long _lastTimestamp;

    /// <summary>Returns the current time, which is never earlier than any timestamp issued or received so far.</summary>
    public long Read(TimeSpan now) => _lastTimestamp = Math.Max(_lastTimestamp, now.Ticks + _offset);

    /// <summary>Issues a timestamp that is later than all previous timestamps.</summary>
    public long IssueTimestamp(TimeSpan now) => _lastTimestamp = Math.Max(_lastTimestamp + 1, now.Ticks + _offset);

    /// <summary>Advances the clock to the timestamp of a received message, if that timestamp is later.</summary>
    /// <returns>The estimated time that the message was in transit.</returns>
    public TimeSpan Observe(long timestamp, TimeSpan now)
    {
        _offset = Math.Max(_offset, timestamp - now.Ticks);
        return TimeSpan.FromTicks(Read(now) - timestamp);
    }
}
