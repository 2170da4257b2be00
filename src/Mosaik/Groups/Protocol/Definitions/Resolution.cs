using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The group that a definition resolves to on this node.</summary>
/// <param name="Id">The group to join.</param>
/// <param name="Safety">The safety mode that the id is derived from.</param>
internal sealed record Resolution(GroupId Id, Safety Safety)
{
    /// <summary>The other definition of the name that keeps this node from joining; null if there is none.</summary>
    public GroupSighting? Conflict { get; init; }

    /// <summary>The locally stored Available group whose data can become this group's initial state.</summary>
    public GroupSighting? Seed { get; init; }
}

/// <summary>How far the local member has progressed in its group.</summary>
internal enum LocalProgress
{
    /// <summary>The member has not seen a leader and has no entry.</summary>
    None,

    /// <summary>The member has seen a leader, but its log is empty.</summary>
    Bootstrapped,

    /// <summary>The member has log entries, so it can no longer move to another group.</summary>
    HasEntries,
}

/// <summary>The other groups of the local process. A process that opens several definitions of one name does so on purpose.</summary>
internal interface ILocalGroups
{
    /// <summary>Whether another definition is open under this id.</summary>
    bool IsOpen(GroupId id);

    /// <summary>Whether the process has opened this id at some time.</summary>
    bool WasOpen(GroupId id);
}
