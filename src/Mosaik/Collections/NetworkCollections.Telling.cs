using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <content>What others may ask about collections.</content>
public sealed partial class NetworkCollections
{
    private static readonly (CollectionKind Kind, string Name)[] KindsOfOneType =
    [
        (CollectionKind.Vec, nameof(Vec)), (CollectionKind.Set, nameof(Set)), (CollectionKind.Register, nameof(Register)),
        (CollectionKind.Cell, nameof(Cell)), (CollectionKind.Once, nameof(Once)),
    ];

    private readonly ConditionalWeakTable<CollectionInstance, string> _kinds = [];

    /// <summary>The collection that a group replicates: its name, the method that opens it, its types, its items; null for another group.</summary>
    internal (StoreId Store, string Kind, Type[] Types, int Items)? Describe(GroupId group)
    {
        CollectionInstance? instance;
        lock (_lock)
            instance = _open.GetValueOrDefault(ConfiguredIdOf(group));
        return instance is null ? null : (instance.StoreId, _kinds.GetValue(instance, KindOf), instance.Types, instance.State.Items.Count);
    }

    /// <summary>Whether a collection has changes of a history that has ended here, which are still to be written.</summary>
    internal bool IsMerging(GroupId group)
    {
        lock (_lock)
            return _open.TryGetValue(group, out var instance) && instance.Merger.IsMerging;
    }

    /// <summary>What the group of an open collection has published last.</summary>
    internal GroupStatus StatusOf(GroupId group)
    {
        lock (_lock)
            return _open[ConfiguredIdOf(group)].Group.When.Status.Current;
    }

    /// <summary>Where the number of types does not tell the kind the machine's signature does, which follows from it.</summary>
    private string KindOf(CollectionInstance instance)
    {
        if (instance.Types.Length != 1)
            return instance.Types.Length == 2 ? nameof(Map) : nameof(PriorityQueue);
        var names = NamesOf(instance.Types, instance.Values);
        var signature = instance.Group.Signature;
        return Array.Find(KindsOfOneType, k => k.Kind.SignatureOf(instance.StoreId, names, null) == signature).Name ?? "";
    }

    private GroupId ConfiguredIdOf(GroupId group) => _groups.Find(group)?.Context.Definition.Id ?? group;
}
