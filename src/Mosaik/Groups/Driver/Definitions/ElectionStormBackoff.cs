using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>Decides for how long a node extends its election timeouts after an election storm. This class is thread-safe.</summary>
internal sealed class ElectionStormBackoff(TimeProvider time)
{
    private static readonly TimeSpan Duration = TimeSpan.FromMinutes(2);

    private readonly Lock _lock = new();
    private readonly ElectionStormDetector _detector = new();
    private readonly long _startTimestamp = time.GetTimestamp();
    private long _endsAtTicks;

    // Every step of every group reads this property, so a node that has had no storm does not read the clock.
    public bool IsActive => Volatile.Read(ref _endsAtTicks) is > 0 and var endsAtTicks && Now.Ticks < endsAtTicks;

    private TimeSpan Now => time.GetElapsedTime(_startTimestamp);

    /// <summary>Records that a group has lost its leader, and returns whether this loss has started the backoff.</summary>
    public bool OnLeaderLost(GroupId group)
    {
        lock (_lock)
        {
            var now = Now;
            if (!_detector.OnLeaderLost(group, now))
                return false;
            var wasActive = IsActive;
            Volatile.Write(ref _endsAtTicks, (now + Duration).Ticks);
            return !wasActive;
        }
    }
}
