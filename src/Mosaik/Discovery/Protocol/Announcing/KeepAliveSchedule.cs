using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>
/// Schedules the periodic keep-alive announcements of this node's peer entry. The first is due immediately, and the rest follow at jittered
/// intervals.
/// </summary>
internal sealed class KeepAliveSchedule(DiscoveryOptions options, RandomSource random)
{
    public TimeSpan NextDueAt { get; private set; }

    /// <summary>Makes the first keep-alive due immediately.</summary>
    public void Start(TimeSpan now) => NextDueAt = now;

    /// <summary>Returns whether a keep-alive is due and, if so, schedules the next keep-alive.</summary>
    public bool TryAdvance(TimeSpan now)
    {
        if (now < NextDueAt)
            return false;
        NextDueAt = now + ComputeDelay(options.AnnounceInterval, options.AnnounceJitter, random.NextDouble());
        return true;
    }

    /// <summary>Returns a nonnegative delay that is uniformly distributed between interval × (1 − jitter) and interval × (1 + jitter).</summary>
    public static TimeSpan ComputeDelay(TimeSpan interval, double jitter, double randomFraction) =>
        TimeMath.Max(interval * (1 - jitter + (2 * jitter * randomFraction)), TimeSpan.Zero);

    /// <summary>Makes the next keep-alive due no later than the given time.</summary>
    public void BringForward(TimeSpan dueAt)
    {
        if (dueAt < NextDueAt)
            NextDueAt = dueAt;
    }
}
