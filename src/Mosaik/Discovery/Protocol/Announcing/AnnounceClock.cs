using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>
/// Schedules the periodic keep-alive announcements of this node's peer entry. The first is due immediately, and the rest follow at jittered
/// intervals.
/// </summary>
internal sealed class AnnounceClock(DiscoveryOptions options, RandomSource random)
{
    public TimeSpan Next { get; private set; }

    /// <summary>Makes the first keep-alive due immediately.</summary>
    public void Start(TimeSpan now) => Next = now;

    /// <summary>Returns whether a keep-alive is due and, if so, schedules the next keep-alive.</summary>
    public bool TryTick(TimeSpan now)
    {
        if (now < Next)
            return false;
        Next = now + Delay(options.AnnounceInterval, options.AnnounceJitter, random.NextDouble());
        return true;
    }

    /// <summary>Returns a nonnegative delay that is uniformly distributed between interval × (1 − jitter) and interval × (1 + jitter).</summary>
    public static TimeSpan Delay(TimeSpan interval, double jitter, double uniform01)
    {
        var delay = interval * (1 - jitter + (2 * jitter * uniform01));
        return delay > TimeSpan.Zero ? delay : TimeSpan.Zero;
    }
}
