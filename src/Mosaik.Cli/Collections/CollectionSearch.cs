using Mosaik.Collections.Protocol;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>
/// Finds a running collection or work queue by name. The name alone does not determine the id of its Raft group. The name and the shape
/// (kind and type arguments) give a base id, which is then combined with the safety mode (quorum rule).
/// </summary>
/// <remarks>
/// The search first tries the id that the command line implies. It then reads the shapes and safety modes that members announce for the name
/// (docs/protocol/definitions.md#announcements). An announcement is accepted if it fits the command line and reproduces the announced id.
/// </remarks>
/// <param name="commandContext">The running command and its node.</param>
/// <param name="name">The name of the collection.</param>
/// <param name="assumedShape">The types on the command line, or their defaults. They are used to find members that announce no types.</param>
/// <param name="isTypeSpecified">For each type, whether the command line specifies it, in which case it must match the announced type.</param>
internal sealed class CollectionSearch(CommandContext commandContext, string name, CollectionShape assumedShape, bool[] isTypeSpecified)
{
    /// <summary>The value of <c>--safety</c>, or null if the option is absent.</summary>
    public Safety? Safety { get; init; }

    /// <summary>The collection secret, which is part of the base id.</summary>
    public UniqueId? Secret { get; init; }

    /// <summary>The capacity of a priority queue, which is part of the base id.</summary>
    public ulong QueueCapacity { get; init; }

    /// <summary>The search for a database that may contain the table, which applies while no collection has the whole name.</summary>
    public CollectionSearch? Fallback { get; init; }

    /// <summary>Describes an announced collection that has the name but does not match the command's options; null if there is none.</summary>
    public string? MismatchDescription { get; private set; }

    public CollectionShape AssumedShape => assumedShape;

    private GroupKey Key => GroupKey.FromName(StoreId.From(name), Secret);

    /// <summary>Waits until a member of the collection is known, and checks that the collection fits into memory.</summary>
    public async Task<(CollectionShape Shape, Safety Safety)> FindAsync(CancellationToken cancellation)
    {
        await foreach (var update in commandContext.Network.Discovery.WatchCatalogAsync(cancellation).ConfigureAwait(false))
        {
            foreach (var search in (CollectionSearch?[])[this, Fallback])
            {
                if (search?.Find(update.Catalog) is not var (shape, safety))
                    continue;
                await SharedMemoryLimit.CheckAsync(commandContext, GroupIdentity.WithSafety(search.ComputeBaseId(shape), safety), cancellation).ConfigureAwait(false);
                return (shape, safety);
            }
        }

        throw new ToolException("the node has stopped");
    }

    public (CollectionShape, Safety)? Find(Catalog catalog)
    {
        var collectionsContext = commandContext.Network.Collections.Context;

        // The family is an id that all groups with this name share, whatever their settings. The description is not needed.
        var definition = new GroupDefinition(ComputeBaseId(assumedShape), GroupDefinition.GetCollectionFamily(Key), Safety ?? Safety.Available, "");
        if (catalog.Peers.Any(peer => peer.Groups.Contains(definition.Id)))
            return (assumedShape, definition.Safety);

        // No peer is in that group, so check the other groups with this name. Inferred groups are those of which peers list only the id.
        collectionsContext.Definitions.PeerDefinitionCache.Refresh(() => collectionsContext.Discovery.Driver.State);
        List<(GroupId Id, CollectionShape Shape, Safety Safety)> found = [];
        var groupsWithSameName = collectionsContext.Definitions.PeerDefinitionCache.Find(definition, includeInferred: true);
        foreach (var group in groupsWithSameName.DistinctBy(static group => (group.Id, group.Flags, group.Description)))
        {
            if (!group.IsRunning)
                continue;
            var shape = CollectionShape.Parse(group.Description, TextType.FromWireName) ?? assumedShape;
            if (group.FindSafety(ComputeBaseId(shape), Safety) is { } safety && MatchesOptions(shape, safety))
            {
                found.Add((group.Id, shape, safety));
                continue;
            }

            var description = group.Description is [_, ..] text ? WireNames.FormatForDisplay(text) : "collection of other types";
            MismatchDescription = $"{description} with the safety mode {group.Safety?.SettingValue ?? "Strict"}";
        }

        return found.DistinctBy(static group => group.Id).ToList() switch
        {
            [] => null,
            [var (id, shape, safety)] => (EnsureSupported(shape, catalog, id), safety),
            _ => throw new ToolException($"the members have several collections named '{name}'; choose one with --key, --value or --safety"),
        };
    }

    public bool MatchesTypes(CollectionShape shape) =>
        Enumerable.Range(0, isTypeSpecified.Length).All(i => !isTypeSpecified[i] || shape.Types[i] == assumedShape.Types[i]);

    // Compare only the kind of safety mode, not the voter count. The members' configured voter count may have changed since the group was
    // bootstrapped.
    private bool MatchesOptions(CollectionShape shape, Safety safety) =>
        shape.Kind == assumedShape.Kind && (Safety is null || Safety.GetType() == safety.GetType()) && MatchesTypes(shape);

    private CollectionShape EnsureSupported(CollectionShape shape, Catalog catalog, GroupId id)
    {
        // The CLI's node holds a replica of the collection, so it must sort and compare values exactly as the other members do.
        // It cannot do that for a type that it knows only by name (RawType).
        if (shape.Kind == CollectionKind.PriorityQueue && shape.Types[0] is RawType priority)
            throw new ToolException($"the priorities of the queue '{name}' are of type {priority.Name}; only string, bool and integer priorities are supported");
        if (!shape.HasOnlyBuiltInTypes
            && catalog.Peers.Any(peer => peer.Groups.Contains(id) && catalog.GetSigned(peer.Id) is { Entry.IsRustPeer: true }))
            throw new ToolException($"'{name}' has Rust members, so only the types that --key and --value list are supported");
        return shape;
    }

    private GroupId ComputeBaseId(CollectionShape shape)
    {
        var kind = shape.Kind == CollectionKind.PriorityQueue ? CollectionKind.PriorityQueue with { Capacity = QueueCapacity } : shape.Kind;
        return kind.ComputeBaseId(name, shape.WireNames, new ReplicationOptions { Secret = Secret });
    }
}
