using Mosaik.Quic;

namespace Mosaik.Discovery.Protocol.Announcing;

/// <summary>Schedules the keep-alives of the local entry: one immediately, and then at jittered intervals.</summary>
internal sealed class AnnounceClock(DiscoveryOptions options, RandomSource random)
{
    /// <summary>The time of the next tick.</summary>
    public TimeSpan Next { get; private set; }

    /// <summary>Starts with a tick now.</summary>
    public void Start(TimeSpan now) => Next = now;

    /// <summary>Returns whether a tick is due and, if so, schedules the next one.</summary>
    public bool TryTick(TimeSpan now)
    {
        if (now < Next)
            return false;
        Next = now + Delay(options.AnnounceInterval, options.AnnounceJitter, random.NextDouble());
        return true;
    }

    /// <summary>Uniform in [interval·(1−j), interval·(1+j)], not below zero.</summary>
    public static TimeSpan Delay(TimeSpan interval, double jitter, double uniform01)
    {
        var delay = interval * (1 - jitter + (2 * jitter * uniform01));
        return delay > TimeSpan.Zero ? delay : TimeSpan.Zero;
    }
}
