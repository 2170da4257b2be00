namespace Mosaik.Relay.Protocol;

/// <summary>Limits a client's send rate by delaying reads, which applies backpressure.</summary>
/// <param name="bytesPerSecond">The rate. The burst size is one second of data.</param>
internal sealed class RelayRateLimiter(int bytesPerSecond)
{
    private static readonly TimeSpan BurstDuration = TimeSpan.FromSeconds(1);

    private TimeSpan _nextReadAt = -BurstDuration;

    /// <summary>Accounts for received bytes.</summary>
    /// <returns>How long to wait before more is read.</returns>
    public TimeSpan Consume(int bytes, TimeSpan now)
    {
        _nextReadAt = (_nextReadAt > now - BurstDuration ? _nextReadAt : now - BurstDuration) + TimeSpan.FromSeconds((double)bytes / bytesPerSecond);
        return _nextReadAt > now ? _nextReadAt - now : TimeSpan.Zero;
    }
}
