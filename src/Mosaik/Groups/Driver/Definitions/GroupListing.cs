using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>The registration of one open group in the node's <see cref="DefinitionRegistry"/>. Thread-safe.</summary>
internal sealed class GroupListing(DefinitionRegistry registry, GroupDefinition definition) : ILocalGroups
{
    private int _siblingsOpened;

    public GroupDefinition Definition => definition;

    /// <summary>The driver; null while it is being created.</summary>
    public GroupDriver? Driver { get; set; }

    /// <summary>The id under which the group runs. The registry's lock guards it.</summary>
    public GroupId Id { get; set; } = definition.Id;

    /// <summary>The id in the peer entry; null if there is none. The registry's lock guards it.</summary>
    public GroupId? Listed { get; set; }

    /// <summary>Changes whenever the node opens another definition of the same name.</summary>
    public int SiblingsOpened => Volatile.Read(ref _siblingsOpened);

    /// <summary>Moves the group to another id, unless the node has opened that id too or has left the group.</summary>
    public bool TryMove(GroupId id) => registry.TryMove(this, id);

    /// <summary>Updates the peer entry.</summary>
    /// <param name="isListed">Whether peers should bond with this node.</param>
    /// <param name="group">The local state of the group, or null to announce nothing.</param>
    /// <param name="isAnchor">Whether the group is eligible as <see cref="DefinitionRegistry.Anchor"/>.</param>
    public void Announce(bool isListed, GroupSighting? group, bool isAnchor) => registry.Announce(this, isListed, group, isAnchor);

    /// <summary>Wakes the group when the node opens another definition of the same name, which may resolve a conflict.</summary>
    public void OnSiblingOpened()
    {
        Interlocked.Increment(ref _siblingsOpened);
        Driver?.Loop.Wake();
    }

    /// <inheritdoc/>
    public bool IsOpen(GroupId id) => registry.IsOpenByOther(this, id);

    /// <inheritdoc/>
    public bool WasOpen(GroupId id) => registry.WasOpenByOther(this, id);
}
