using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>The registration of one open group in the node's <see cref="DefinitionRegistry"/>. Thread-safe.</summary>
internal sealed class OpenGroupRegistration(DefinitionRegistry registry, GroupDefinition definition) : ILocalGroups
{
    private int _siblingOpenCount;

    public GroupDefinition Definition => definition;

    /// <summary>The id without the safety mode in the format that the group uses, which may not be the format of <see cref="Definition"/>.</summary>
    public GroupId IdWithoutSafety => (Driver?.Context.Definition ?? definition).IdWithoutSafety;

    /// <summary>The group's driver, or null while the driver is being created.</summary>
    public GroupDriver? Driver { get; set; }

    /// <inheritdoc cref="IWriterFollower.FollowsWriters"/>
    public bool FollowsWriters => Driver?.Options.Follower is not null;

    /// <summary>
    /// The id that the group currently uses. It changes if the node joins a group with an id other than the definition's. Guarded by the
    /// registry's lock.
    /// </summary>
    public GroupId Id { get; set; } = definition.Id;

    /// <summary>
    /// The group id that is published in the local peer entry, or null if the group is not published. Guarded by the registry's lock.
    /// </summary>
    public GroupId? PublishedId { get; set; }

    /// <summary>
    /// A counter that is incremented whenever the node opens a sibling: a group with the same name but a different configuration.
    /// </summary>
    public int SiblingOpenCount => Volatile.Read(ref _siblingOpenCount);

    /// <summary>Wakes the group when the node opens a sibling, because this may resolve a configuration conflict.</summary>
    public void OnSiblingOpened()
    {
        Interlocked.Increment(ref _siblingOpenCount);
        Driver?.Loop.Wake();
    }

    /// <summary>The id under which this group runs its own conversion source. The application has not opened that group.</summary>
    public GroupId? ConversionSourceId { get; set; }

    // IsOpen and WasOpen consider only this node's other groups.
    public bool IsOpen(GroupId id) => id != ConversionSourceId && registry.IsOpenByOther(this, id);

    public bool WasOpen(GroupId id) => id != ConversionSourceId && registry.WasOpenByOther(this, id);
}
