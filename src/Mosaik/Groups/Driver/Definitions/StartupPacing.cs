using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>
/// Keeps a node from overloading itself when it creates many Raft groups at once (docs/protocol/groups.md#many-new-groups). It limits the
/// concurrent elections and handshakes, and detects such a burst of new groups.
/// </summary>
internal sealed class StartupPacing(PeerId localId, TimeProvider time)
{
    private const int MaxConcurrentStarts = 32;

    // If two nodes dial each other, the handshake of the node with the larger id is discarded. That node therefore dials less.
    private const int MaxDialsFromLargerId = 4;

    // A burst begins when more groups than this are starting.
    private const int BurstThreshold = DefinitionRegistry.MaxUnbatchedGroups;

    private readonly HashSet<GroupId> _startingGroups = [];

    /// <summary>Limits the number of new groups in which this node runs for election at the same time.</summary>
    public AdmissionQueue Bootstraps { get; } = new(static _ => MaxConcurrentStarts);

    /// <summary>Limits the concurrent handshakes with each peer.</summary>
    public AdmissionQueue Dials { get; } = new(peer => localId < peer ? MaxConcurrentStarts : MaxDialsFromLargerId);

    /// <summary>Lets groups that already exist recover from an overload, for example when all of them restart at once.</summary>
    public ElectionStormBackoff StormBackoff { get; } = new(time);

    /// <summary>The latest burst, or null. While it is active, new groups use a longer election timeout.</summary>
    public StartupBurst? Burst { get; private set; }

    /// <summary>Records whether a group is starting, which means open but not yet bootstrapped. Calls must not overlap.</summary>
    public void UpdateBurst(GroupId group, bool isStarting)
    {
        if (Burst is { IsActive: false })
        {
            // The burst has completed or timed out. Groups that are still starting are stuck, and must not trigger another burst.
            _startingGroups.Clear();
            Burst = null;
        }

        if (isStarting)
            _startingGroups.Add(group);
        else
            _startingGroups.Remove(group);

        if (Burst is { IsActive: true })
            Burst.OnGroupChanged(group, isStarting);
        else if (_startingGroups.Count > BurstThreshold)
            Burst = new StartupBurst(time, _startingGroups);
    }
}
