using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>A node's configuration and its configuration faults (docs/protocol/figures.md#configuration).</summary>
internal sealed record NodeConfiguration
{
    /// <summary>The node's zone; empty if it has none.</summary>
    public string Zone { get; init; } = "";

    /// <summary>The number of configured seed sources: host names, addresses, mDNS and the DHT.</summary>
    public int Seeds { get; init; }

    /// <summary>The node's current faults.</summary>
    public IReadOnlyList<ContactFault> Faults { get; init; } = [];

    /// <summary>One item for each of <see cref="NodeFigures.Groups"/>, in the same order, or empty.</summary>
    public IReadOnlyList<GroupConfiguration> Groups { get; init; } = [];

    /// <summary>The groups that the node has opened but does not participate in. <see cref="NodeFigures.Groups"/> omits them.</summary>
    public IReadOnlyList<SuspendedGroup> Suspended { get; init; } = [];
}

/// <summary>The voter counts of a group on one member. Both are 0 for <c>Safety.Available</c>.</summary>
/// <param name="ConfiguredVoters">The count that this member is configured with.</param>
/// <param name="TargetVoters">The count that the group currently maintains.</param>
/// <param name="MayBootstrap">Whether this member may take part in bootstrapping the group.</param>
internal sealed record GroupConfiguration(int ConfiguredVoters, int TargetVoters, bool MayBootstrap);

/// <summary>A group that a node has opened but takes no part in.</summary>
/// <param name="Id">The id that is derived from the node's own definition of the group.</param>
/// <param name="Cause">Why it is suspended.</param>
/// <param name="Reason">The node's explanation, without a final period.</param>
internal sealed record SuspendedGroup(GroupId Id, SuspensionCause Cause, string Reason)
{
    /// <summary>Empty if the node knows only the id, or keeps the name secret.</summary>
    public string Name { get; init; } = "";

    /// <summary>The type of the state machine, or the kind of collection with its types.</summary>
    public string Type { get; init; } = "";

    /// <summary>The id of a collection's name; null for other groups.</summary>
    public StoreId? Store { get; init; }

    /// <summary>The voter count that the node is configured with; 0 for <c>Safety.Available</c>.</summary>
    public int ConfiguredVoters { get; init; }
}

/// <summary>Why a group is suspended. A later version may send other numbers.</summary>
internal enum SuspensionCause : byte
{
    /// <summary>The name already exists with another definition.</summary>
    DefinitionConflict = 1,

    /// <summary>The member stopped because of a transient fault, and will join again.</summary>
    Rejoining = 2,

    /// <summary>The member is fenced, because the group has an older history.</summary>
    HistoryConflict = 3,
}
