using Mosaik.Collections.Protocol;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>
/// Discovers the types and safety mode of a collection or work queue from the announcements that its members publish
/// (docs/protocol/definitions.md#announcements).
/// </summary>
/// <param name="node">The command's node.</param>
/// <param name="name">The name of the collection.</param>
/// <param name="assumed">The types on the command line, or their defaults. They are used to find members that announce no types.</param>
/// <param name="isExplicit">
/// For each type, whether it was specified explicitly on the command line. An explicit type must match the announced type.
/// </param>
internal sealed class CollectionSearch(Node node, string name, CollectionShape assumed, bool[] isExplicit)
{
    /// <summary>The value of <c>--safety</c>, or null if the option is absent.</summary>
    public Safety? Safety { get; init; }

    public UniqueId? Secret { get; init; }

    /// <summary>The capacity of a queue.</summary>
    public ulong Capacity { get; init; }

    /// <summary>Describes an announced collection that has the name but does not match the command's options; null if there is none.</summary>
    public string? Mismatch { get; private set; }

    private GroupKey Key => GroupKey.FromName(StoreId.From(name), Secret);

    /// <summary>Waits until a member of the collection is known.</summary>
    public async Task<(CollectionShape Shape, Safety Safety)> FindAsync(CancellationToken cancellation)
    {
        await foreach (var update in node.Network.Discovery.WatchCatalogAsync(cancellation).ConfigureAwait(false))
        {
            if (Find(update.Catalog) is { } found)
                return found;
        }

        throw new ToolException("the node has stopped");
    }

    private (CollectionShape, Safety)? Find(Catalog catalog)
    {
        var context = node.Network.Collections.Context;
        var definition = new GroupDefinition(BaseIdOf(assumed), GroupDefinition.FamilyOfCollection(Key), Safety ?? Safety.Available, "");
        if (catalog.Peers.Any(peer => peer.Groups.Contains(definition.Id)))
            return (assumed, definition.Safety);

        context.Definitions.Peers.Refresh(() => context.Discovery.Driver.State);
        List<(GroupId Id, CollectionShape Shape, Safety Safety)> found = [];
        foreach (var group in context.Definitions.Peers.Find(definition, includeInferred: true).DistinctBy(static group => (group.Id, group.Facts, group.Description)))
        {
            if (!group.Has(SightingFacts.Bootstrapped) || group.Has(SightingFacts.Suspended))
                continue;
            var shape = CollectionShape.Parse(group.Description, TextType.FromWireName) ?? assumed;
            if ((group.Safety ?? Safety) is { } safety && Accepts(shape, safety) && GroupIdentity.WithSafety(BaseIdOf(shape), safety) == group.Id)
                found.Add((group.Id, shape, safety));
            else
                Mismatch = $"{(group.Description is [_, ..] text ? WireNames.ForDisplay(text) : "collection of other types")} with the safety mode {group.Safety?.Text ?? "Strict"}";
        }

        return found.DistinctBy(static group => group.Id).ToList() switch
        {
            [] => null,
            [var (id, shape, safety)] => (EnsureSupported(shape, catalog, id), safety),
            _ => throw new ToolException($"the members have several collections named '{name}'; choose one with --key, --value or --safety"),
        };
    }

    // Compare only the kind of safety mode, not the voter count. The members' configured voter count may have changed since the group was
    // bootstrapped.
    private bool Accepts(CollectionShape shape, Safety safety) =>
        shape.Kind == assumed.Kind && (Safety is null || Safety.GetType() == safety.GetType())
        && Enumerable.Range(0, isExplicit.Length).All(i => !isExplicit[i] || shape.Types[i] == assumed.Types[i]);

    private CollectionShape EnsureSupported(CollectionShape shape, Catalog catalog, GroupId id)
    {
        // The CLI's node holds a replica of the collection, so it must sort and compare values exactly as the other members do.
        if (shape.Kind == CollectionKind.PriorityQueue && shape.Types[0] is RawType priority)
            throw new ToolException($"the priorities of the queue '{name}' are of type {priority.Name}; only string, bool and integer priorities are supported");
        if (!shape.HasOnlyBuiltInTypes && catalog.Peers.Any(peer => peer.Groups.Contains(id) && catalog.GetSigned(peer.Id)?.Entry.IsRustPeer == true))
            throw new ToolException($"'{name}' has Rust members, so only the types that --key and --value list are supported");
        return shape;
    }

    private GroupId BaseIdOf(CollectionShape shape) => (shape.Kind == CollectionKind.PriorityQueue ? CollectionKind.PriorityQueue with { Capacity = Capacity } : shape.Kind)
        .BaseIdOf(name, shape.WireNames, new ReplicationOptions { Secret = Secret });
}
