using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// A period in which a node creates many Raft groups, and therefore extends their election timeouts. The period ends when those groups are
/// bootstrapped or stop making progress, so its length adapts to the speed of the hosts. The properties are thread-safe.
/// </summary>
internal sealed class StartupBurst(TimeProvider time, IEnumerable<GroupId> startingGroups)
{
    private static readonly TimeSpan ProgressTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan MaxAgeForNewGroups = TimeSpan.FromMinutes(1);

    private readonly HashSet<GroupId> _pendingGroups = [.. startingGroups];
    private readonly long _startedAt = time.GetTimestamp();
    private long _lastProgressAt = time.GetTimestamp();
    private volatile bool _isComplete;

    public bool IsActive => !_isComplete && time.GetElapsedTime(Volatile.Read(ref _lastProgressAt)) < ProgressTimeout;

    /// <summary>Records a change of a group's state. A group is starting until it is bootstrapped. Calls must not overlap.</summary>
    public void OnGroupChanged(GroupId group, bool isStarting)
    {
        // Add a new group only while the burst is large and recent. Without the time limit, each new group would prolong a burst whose other
        // groups never bootstrap.
        var hasManyPendingGroups = _pendingGroups.Count > DefinitionRegistry.MaxUnbatchedGroups;
        if (isStarting && hasManyPendingGroups && time.GetElapsedTime(_startedAt) < MaxAgeForNewGroups)
            _pendingGroups.Add(group);

        // Any change of a pending group counts as progress.
        var wasPending = _pendingGroups.Contains(group);
        if (!isStarting)
            _pendingGroups.Remove(group);
        if (wasPending)
            Volatile.Write(ref _lastProgressAt, time.GetTimestamp());
        _isComplete = _pendingGroups.Count == 0;
    }
}
