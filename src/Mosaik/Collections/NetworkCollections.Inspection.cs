using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Driver.Merging;
using Mosaik.Collections.Protocol;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <content>Inspection of open collections, for monitoring, tools and tests.</content>
public sealed partial class NetworkCollections
{
    private static readonly (CollectionKind Kind, string Name)[] KindsOfOneType =
    [
        (CollectionKind.Vec, nameof(Vec)), (CollectionKind.Set, nameof(Set)), (CollectionKind.Register, nameof(Register)),
        (CollectionKind.Cell, nameof(Cell)), (CollectionKind.Once, nameof(Once)),
    ];

    private readonly ConditionalWeakTable<CollectionInstance, string> _kinds = [];

    /// <summary>
    /// Returns the id, kind, types and item count of the collection that a group replicates, or null if the group is not a collection.
    /// </summary>
    internal (StoreId Store, string Kind, Type[] Types, int Items)? Describe(GroupId group)
    {
        CollectionInstance? instance;
        lock (_lock)
            instance = _open.GetValueOrDefault(ConfiguredIdOf(group));
        return instance is null ? null : (instance.StoreId, _kinds.GetValue(instance, KindOf), instance.Types, instance.Published.Items.Count);
    }

    /// <summary>The local content of an open collection; null if none has the name. The target of a migration hides a source of the same name.</summary>
    /// <exception cref="MosaikException">The collection cannot be read on this node.</exception>
    internal (ItemTable Table, CollectionState State)? Browse(StoreId store)
    {
        CollectionInstance? instance;
        lock (_lock)
            instance = _open.Values.Where(open => open.StoreId == store).MaxBy(static open => open.Gate is not null);
        return instance is null ? null : (instance.Table.Value, instance.Read());
    }

    /// <summary>The local state of a collection, even if reads are refused, and the number of parts in an item; null if there is none.</summary>
    internal (CollectionState State, int Parts)? CopyOf(GroupId group)
    {
        lock (_lock)
            return _open.GetValueOrDefault(ConfiguredIdOf(group)) is { Published: var state } instance && state != CollectionState.Unloaded
                ? (state, instance.Types.Length) : null;
    }

    /// <summary>Whether a collection has rolled-back changes that are not merged yet.</summary>
    internal bool IsMerging(GroupId group)
    {
        lock (_lock)
            return _open.TryGetValue(group, out var instance) && instance.Merger.IsMerging;
    }

    /// <summary>Returns the latest status of an open collection's group.</summary>
    internal GroupStatus StatusOf(GroupId group)
    {
        lock (_lock)
            return _open[ConfiguredIdOf(group)].Group.When.Status.Current;
    }

    /// <summary>Infers the kind from the number of type arguments or, if that is ambiguous, from the state machine's signature.</summary>
    private string KindOf(CollectionInstance instance)
    {
        if (instance.TableDriver is not null)
            return nameof(Table);
        if (instance.Types.Length != 1)
            return instance.Types.Length == 2 ? nameof(Map) : nameof(PriorityQueue);
        var names = NamesOf(instance.Types, instance.Values);
        var signature = instance.Group.Signature;
        return Array.Find(KindsOfOneType, k => k.Kind.SignatureOf(instance.StoreId, names, null) == signature).Name ?? "";
    }

    private static ItemTable TableOf((string Role, LayoutUse Use, PostcardConverter Converter)[] keys, ValueCodec? values, string[] names) => new(
        [.. names.Select((name, i) => i < keys.Length ? (keys[i].Role, name, keys[i].Converter) : ("value", name, values?.Converter))]);

    private GroupId ConfiguredIdOf(GroupId group) => _groups.Find(group)?.Context.Definition.Id ?? group;
}
