using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>The registration of one open group in the node's <see cref="DefinitionRegistry"/>. Thread-safe.</summary>
internal sealed class OpenGroupRegistration(DefinitionRegistry registry, GroupDefinition definition) : ILocalGroups
{
    private int _siblingOpenCount;

    public GroupDefinition Definition => definition;

    /// <summary>The group's driver, or null while the driver is being created.</summary>
    public GroupDriver? Driver { get; set; }

    /// <summary>The id that the group currently uses. Guarded by the registry's lock.</summary>
    public GroupId Id { get; set; } = definition.Id;

    /// <summary>
    /// The group id that is published in the local peer entry, or null if the group is not published. Guarded by the registry's lock.
    /// </summary>
    public GroupId? PublishedId { get; set; }

    /// <summary>
    /// A counter that is incremented whenever the node opens a sibling: a group with the same name but a different configuration.
    /// </summary>
    public int SiblingOpenCount => Volatile.Read(ref _siblingOpenCount);

    /// <summary>
    /// Changes the id that the group uses. Returns false if another open group on this node has that id, or if the node has left this
    /// group.
    /// </summary>
    public bool TryChangeId(GroupId id) => registry.TryChangeId(this, id);

    /// <summary>Updates the peer entry.</summary>
    /// <param name="isListed">Whether to list the group's id, so that other members connect to this node.</param>
    /// <param name="group">The local state of the group, or null to announce nothing.</param>
    /// <param name="canBeAnchor">Whether the group may be the anchor, whose quorum must be reachable before another group bootstraps.</param>
    public void Announce(bool isListed, DiscoveredGroup? group, bool canBeAnchor) => registry.Announce(this, isListed, group, canBeAnchor);

    /// <summary>Wakes the group when the node opens a sibling, because this may resolve a configuration conflict.</summary>
    public void OnSiblingOpened()
    {
        Interlocked.Increment(ref _siblingOpenCount);
        Driver?.Loop.Wake();
    }

    // IsOpen and WasOpen consider only this node's other groups.
    public bool IsOpen(GroupId id) => registry.IsOpenByOther(this, id);

    public bool WasOpen(GroupId id) => registry.WasOpenByOther(this, id);
}
