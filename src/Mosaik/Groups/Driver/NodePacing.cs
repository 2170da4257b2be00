using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Keeps a node with many Raft groups from overloading itself (docs/protocol/groups.md#many-new-groups). It limits the concurrent elections
/// and handshakes, and extends the election timeouts during a burst and after an election storm. Thread-safe.
/// </summary>
/// <remarks>
/// A <i>burst</i> is a period in which the node creates many groups. It ends when those groups are bootstrapped or stop making progress, so
/// its length adapts to the speed of the hosts. Bursts are numbered from 1, so that a group is affected only by a burst that it has joined.
/// </remarks>
internal sealed class NodePacing(PeerId localId, TimeProvider time)
{
    private const int MaxConcurrentStarts = 32;

    // If two nodes dial each other, the handshake of the node with the larger id is discarded. That node therefore dials less.
    private const int MaxDialsFromLargerId = 4;

    // A burst begins when more groups than this are starting.
    private const int BurstThreshold = DefinitionRegistry.MaxUnbatchedGroups;

    private static readonly TimeSpan BurstProgressTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan MaxBurstAgeForNewGroups = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan StormBackoff = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan TimeoutExtension = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly long _startTimestamp = time.GetTimestamp();
    private readonly ElectionStormDetector _stormDetector = new();

    // Outside a burst, the groups that are open but not bootstrapped. During a burst, the groups for which it waits.
    private readonly HashSet<GroupId> _startingGroups = [];
    private TimeSpan _burstStartedAt;
    private int _burstCount;
    private volatile int _currentBurst; // 0 if there is none
    private long _burstEndsAtTicks, _backoffEndsAtTicks;

    /// <summary>Limits the number of new groups in which this node runs for election at the same time.</summary>
    public AdmissionQueue Bootstraps { get; } = new(static _ => MaxConcurrentStarts);

    /// <summary>Limits the concurrent handshakes with each peer.</summary>
    public AdmissionQueue Dials { get; } = new(peer => localId < peer ? MaxConcurrentStarts : MaxDialsFromLargerId);

    /// <summary>The number of the burst in progress, or null.</summary>
    public int? ActiveBurst => _currentBurst is var burst && IsActive(burst) ? burst : null;

    // Every step of every group reads this property, so a node that has had no storm does not read the clock.
    private bool IsBackingOff => Volatile.Read(ref _backoffEndsAtTicks) is > 0 and var endsAtTicks && Now.Ticks < endsAtTicks;

    private TimeSpan Now => time.GetElapsedTime(_startTimestamp);

    public bool IsActive(int burst) => burst != 0 && burst == _currentBurst && Now.Ticks < Volatile.Read(ref _burstEndsAtTicks);

    /// <summary>
    /// Returns the time to add to a group's election timeout. Heartbeats are late during a burst or a storm, and further elections would add
    /// to the overload.
    /// </summary>
    public TimeSpan GetTimeoutExtension(int joinedBurst, bool requiresQuorum) =>
        IsActive(joinedBurst) || (IsBackingOff && requiresQuorum) ? TimeoutExtension : TimeSpan.Zero;

    /// <summary>Records whether a group is starting, which means open but not yet bootstrapped.</summary>
    public void OnGroupChanged(GroupId group, bool isStarting)
    {
        lock (_lock)
        {
            var now = Now;
            if (_currentBurst != 0 && !IsActive(_currentBurst))
            {
                // The burst has timed out. Groups that are still starting are stuck, and must not trigger another burst.
                _startingGroups.Clear();
                _currentBurst = 0;
            }

            // A burst accepts a new group only while it is large and recent. Without the time limit, each new group would prolong a burst
            // whose other groups never bootstrap.
            var acceptsGroups = _currentBurst == 0 || (_startingGroups.Count > BurstThreshold && now - _burstStartedAt < MaxBurstAgeForNewGroups);
            if (isStarting && acceptsGroups)
                _startingGroups.Add(group);
            var isProgress = isStarting ? _startingGroups.Contains(group) : _startingGroups.Remove(group);
            if (isProgress)
                Volatile.Write(ref _burstEndsAtTicks, (now + BurstProgressTimeout).Ticks);
            if (_startingGroups.Count == 0)
            {
                _currentBurst = 0;
            }
            else if (_currentBurst == 0 && _startingGroups.Count > BurstThreshold)
            {
                _burstStartedAt = now;
                _currentBurst = ++_burstCount;
            }
        }
    }

    /// <summary>Records that a group has lost its leader, and returns whether this loss has started the storm backoff.</summary>
    public bool OnLeaderLost(GroupId group)
    {
        lock (_lock)
        {
            var now = Now;
            if (!_stormDetector.OnLeaderLost(group, now))
                return false;
            var wasBackingOff = IsBackingOff;
            Volatile.Write(ref _backoffEndsAtTicks, (now + StormBackoff).Ticks);
            return !wasBackingOff;
        }
    }
}
