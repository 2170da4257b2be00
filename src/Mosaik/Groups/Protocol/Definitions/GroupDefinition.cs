using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The definition with which a node opens a group or collection (docs/protocol/definitions.md).</summary>
/// <param name="BaseId">The id that the group would have with <see cref="Safety.Available"/>. It covers everything but the safety mode.</param>
/// <param name="Family">An id that all definitions of the same name share.</param>
/// <param name="Safety">The configured safety mode.</param>
/// <param name="Description">The kind and the types, for messages.</param>
internal sealed record GroupDefinition(GroupId BaseId, UniqueId Family, Safety Safety, string Description)
{
    /// <summary>The id of the group if this node has to bootstrap it.</summary>
    public GroupId Id { get; } = GroupIdentity.WithSafety(BaseId, Safety);

    /// <summary>Whether the group may start even if its name exists with another definition.</summary>
    public bool AllowsEmptyStart { get; init; }

    /// <summary>The family of all collections with a key, which is derived from their name and secret.</summary>
    public static UniqueId FamilyOfCollection(GroupKey key) => key.Secret.Hashed().Derive("collection");

    /// <summary>Whether another group differs from this definition in nothing but its safety mode.</summary>
    public bool IsVariant(GroupSighting other) => other.Safety is { } safety && GroupIdentity.WithSafety(BaseId, safety) == other.Id;
}
