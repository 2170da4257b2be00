using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>When a suspended member tries again: after 1 s, doubling to 8 s. It belongs to the group's loop.</summary>
internal sealed class RejoinTimer(GroupContext context)
{
    private static readonly TimeSpan HealthyAfter = TimeSpan.FromMinutes(1);

    private readonly ExponentialBackoff _backoff = new()
    {
        Initial = TimeSpan.FromSeconds(1),
        Multiplier = 2,
        Jitter = 0.2,
        Cap = TimeSpan.FromSeconds(8),
        MaxElapsed = Timeout.InfiniteTimeSpan,
    };

    /// <summary>The time of the next attempt.</summary>
    public TimeSpan Deadline { get; private set; }

    /// <summary>A fault has occurred, or an attempt has failed.</summary>
    public void Schedule()
    {
        if (context.Now - Deadline > HealthyAfter)
            _backoff.Reset();
        Deadline = context.Now + (_backoff.NextDelay(context.Now, context.Random) ?? _backoff.Cap);
    }
}
