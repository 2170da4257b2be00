using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The stored groups that have the same name or key as the group being opened (docs/protocol/definitions.md#on-the-disk).</summary>
/// <param name="ConflictingGroups">The conflicting groups, plus the group being opened if it is stored too. Empty if there is no conflict.</param>
/// <param name="ConversionSourceMembers">The last known members of the conversion source, or empty if there is no source.</param>
/// <param name="RelatedGroups">The ids of all other stored groups that have the same key or name, whether or not they conflict.</param>
internal sealed record DirectoryScan(
    IReadOnlyList<DiscoveredGroup> ConflictingGroups, IReadOnlyList<PeerId> ConversionSourceMembers, IReadOnlyList<GroupId> RelatedGroups)
{
    /// <summary>The related groups that have entries, and that this group may have replaced by a change of its definition.</summary>
    public IReadOnlyList<NameRecord> UnopenedGroups { get; init; } = [];

    /// <summary>The families of the stored groups that have other names but may contain this group's data, as a database may contain a table.</summary>
    public IReadOnlyList<UniqueId> Containers { get; init; } = [];
}
