using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>A node's configuration and its configuration faults (docs/protocol/figures.md#configuration).</summary>
internal sealed record NodeConfiguration
{
    /// <summary>The node's zone; empty if it has none.</summary>
    public string Zone { get; init; } = "";

    /// <summary>The number of configured seed sources: host names, addresses, mDNS and the DHT.</summary>
    public int SeedCount { get; init; }

    /// <summary>The problems that currently prevent the node from communicating with peers.</summary>
    public IReadOnlyList<ContactFault> Faults { get; init; } = [];

    /// <summary>
    /// The configuration of each group, in the same order as <see cref="NodeFigures.Groups"/>. Empty if omitted from the report.
    /// </summary>
    public IReadOnlyList<GroupConfiguration> Groups { get; init; } = [];

    /// <summary>The groups that the node has opened but does not participate in. <see cref="NodeFigures.Groups"/> omits them.</summary>
    public IReadOnlyList<SuspendedGroup> SuspendedGroups { get; init; } = [];
}

/// <summary>The machine on which a node runs. Unless it is configured, its name may be that of a container.</summary>
internal sealed record NodeHost(string Name, bool IsConfigured);

/// <summary>One member's configuration of a group. Both voter counts are 0 for a group without a quorum (<c>Safety.Available</c>).</summary>
/// <param name="ConfiguredVoterCount">The voter count in this member's configuration.</param>
/// <param name="TargetVoterCount">The voter count that the group currently aims to maintain.</param>
/// <param name="AllowBootstrap">Whether this member may take part in bootstrapping the group.</param>
internal sealed record GroupConfiguration(int ConfiguredVoterCount, int TargetVoterCount, bool AllowBootstrap);

/// <summary>A group that a node has opened but does not currently participate in.</summary>
/// <param name="Id">The id that is derived from the node's own definition of the group.</param>
/// <param name="Cause">The category of the suspension.</param>
/// <param name="Reason">The node's explanation, without a final period.</param>
internal sealed record SuspendedGroup(GroupId Id, SuspensionCause Cause, string Reason)
{
    /// <summary>The group's name, or empty if the name is unknown or secret.</summary>
    public string Name { get; init; } = "";

    /// <summary>The type of the state machine, or the kind of collection with its types.</summary>
    public string Type { get; init; } = "";

    /// <summary>The id derived from the collection's name, or null if the group is not a collection.</summary>
    public StoreId? Store { get; init; }

    /// <summary>The voter count that the node is configured with; 0 for <c>Safety.Available</c>.</summary>
    public int ConfiguredVoterCount { get; init; }
}

/// <summary>The reason why a group is suspended. Later Mosaik versions may send values that are not defined here.</summary>
internal enum SuspensionCause : byte
{
    /// <summary>A group with the same name but different types or options already exists.</summary>
    DefinitionConflict = 1,

    /// <summary>The member stopped because of a transient fault, and will join again.</summary>
    Rejoining = 2,

    /// <summary>
    /// The member is fenced (blocked from serving requests), because its log history conflicts with an older history on other members.
    /// </summary>
    HistoryConflict = 3,

    /// <summary>The member loads or copies restored data, or waits for the other groups of a restore.</summary>
    Restoring = 4,
}
