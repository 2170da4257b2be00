using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>The node-wide state that paces the start of many groups (docs/protocol/groups.md#many-new-groups).</summary>
internal sealed class StartupPacing(PeerId localId, TimeProvider time)
{
    private const int MaxConcurrentStarts = 32;

    private readonly HashSet<GroupId> _startingGroups = [];

    /// <summary>Limits the number of new groups in which this node campaigns.</summary>
    public AdmissionQueue Bootstraps { get; } = new(static _ => MaxConcurrentStarts);

    /// <summary>
    /// Limits the handshakes with each peer. The node with the larger id gets a lower limit, because its handshake is discarded when both
    /// nodes connect.
    /// </summary>
    public AdmissionQueue Dials { get; } = new(peer => localId < peer ? MaxConcurrentStarts : MaxConcurrentStarts / 8);

    /// <summary>The latest period in which this node created many groups, or null if there was none.</summary>
    public StartupBurst? Burst { get; private set; }

    /// <summary>Records a change of a group's announcement. Calls must not overlap.</summary>
    public void UpdateBurst(GroupId group, bool isStarting)
    {
        if (Burst is { IsActive: false })
        {
            _startingGroups.Clear(); // groups that are stuck must not start another burst
            Burst = null;
        }

        _ = isStarting ? _startingGroups.Add(group) : _startingGroups.Remove(group);
        if (Burst is { IsActive: true })
            Burst.OnGroupChanged(group, isStarting);
        else if (_startingGroups.Count > DefinitionRegistry.MaxUnbatchedGroups)
            Burst = new StartupBurst(time, _startingGroups);
    }
}
