using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The stored data that an open group may have left behind when its signature or its secret changed.</summary>
/// <param name="Groups">The stored groups that have entries and were not open when the group started.</param>
/// <param name="LocalGroups">The other groups of this process.</param>
/// <param name="HasStartedEmpty">Whether this process has created the open group's directory.</param>
internal sealed record UnopenedData(IReadOnlyList<GroupId> Groups, ILocalGroups LocalGroups, bool HasStartedEmpty)
{
    /// <summary>The stored groups that the application has not opened since.</summary>
    public List<GroupId> Remaining => [.. Groups.Where(id => !LocalGroups.WasOpen(id))];
}
