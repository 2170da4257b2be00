using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>Decides for how long a node extends its election timeouts after an election storm. This class is thread-safe.</summary>
internal sealed class ElectionStormBackoff
{
    private static readonly TimeSpan Duration = TimeSpan.FromMinutes(2);

    private readonly Lock _lock = new();
    private readonly ElectionStormDetector _detector = new();
    private long _endsAtTicks;

    public bool IsActive(TimeSpan now) => now.Ticks < Volatile.Read(ref _endsAtTicks);

    /// <summary>Records that a group has lost its leader, and returns whether this loss has started the backoff.</summary>
    public bool OnLeaderLost(GroupId group, TimeSpan now)
    {
        lock (_lock)
        {
            if (!_detector.OnLeaderLost(group, now))
                return false;
            var wasActive = IsActive(now);
            Volatile.Write(ref _endsAtTicks, (now + Duration).Ticks);
            return !wasActive;
        }
    }
}
