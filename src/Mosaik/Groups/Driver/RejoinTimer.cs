using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Schedules this node's next attempt to rejoin a Raft group after a problem has taken the node offline in that group. The delay grows
/// exponentially from 1 s to 8 s. Only the group's event loop uses this class.
/// </summary>
internal sealed class RejoinTimer(GroupContext context)
{
    private static readonly TimeSpan BackoffResetInterval = TimeSpan.FromMinutes(1);

    private readonly ExponentialBackoff _backoff = new()
    {
        Initial = TimeSpan.FromSeconds(1),
        Multiplier = 2,
        Jitter = 0.2,
        Cap = TimeSpan.FromSeconds(8),
        MaxElapsed = Timeout.InfiniteTimeSpan,
    };

    public TimeSpan Deadline { get; private set; }

    public void ScheduleRetry()
    {
        if (context.Now - Deadline > BackoffResetInterval)
            _backoff.Reset();
        Deadline = context.Now + (_backoff.NextDelay(context.Now, context.Random) ?? _backoff.Cap);
    }
}
