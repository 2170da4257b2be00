using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The group that this node should join, chosen by comparing its settings with existing groups of the same name.</summary>
/// <param name="Id">The group to join.</param>
/// <param name="Safety">The safety mode that the id is derived from.</param>
internal sealed record ResolvedGroup(GroupId Id, Safety Safety)
{
    /// <summary>
    /// An existing group with the same name but conflicting settings, which prevents this node from joining. Null if there is no conflict.
    /// </summary>
    public DiscoveredGroup? Conflict { get; init; }

    /// <summary>The stored group that ran under this name without a quorum. Its data can become this group's initial state.</summary>
    public DiscoveredGroup? ConversionSource { get; init; }
}

/// <summary>How far the local member has progressed in its group.</summary>
internal enum LocalProgress
{
    /// <summary>The member has not seen a leader, and its log is empty.</summary>
    None,

    /// <summary>The member has seen a leader, but its log is empty.</summary>
    Bootstrapped,

    /// <summary>The member has log entries, so it can no longer move to another group.</summary>
    HasEntries,
}

/// <summary>
/// Provides the other groups of the local process. If one process opens the same name with different settings, that is assumed to be
/// intentional and is not a conflict.
/// </summary>
internal interface ILocalGroups
{
    /// <summary>Whether another local group is currently open with this id.</summary>
    bool IsOpen(GroupId id);

    /// <summary>Whether the process has ever opened a group with this id.</summary>
    bool WasOpen(GroupId id);
}
