using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The identifying settings with which a node opens a group or collection (docs/protocol/definitions.md).</summary>
/// <param name="IdWithoutSafety">
/// The id that the group would have with <see cref="Safety.Available"/>. It is derived from all identifying settings except the safety
/// mode.
/// </param>
/// <param name="Family">An id that all definitions of the same name share.</param>
/// <param name="Safety">The configured safety mode.</param>
/// <param name="Description">The kind of group or collection and its data types, for log and error messages.</param>
internal sealed record GroupDefinition(GroupId IdWithoutSafety, UniqueId Family, Safety Safety, string Description)
{
    /// <summary>The id that the group gets if this node bootstraps it.</summary>
    public GroupId Id { get; } = GroupIdentity.WithSafety(IdWithoutSafety, Safety);

    /// <summary>Whether the group may start empty even if a group with the same name but different settings exists.</summary>
    public bool AllowsEmptyStart { get; init; }

    /// <summary>For a collection with a secret, the family that the collection had before the secret was added; otherwise null.</summary>
    public UniqueId? FamilyWithoutSecret { get; init; }

    /// <summary>
    /// Computes a collection's <see cref="Family"/> from its group key. The key depends only on the collection's name and secret.
    /// </summary>
    public static UniqueId GetCollectionFamily(GroupKey key) => key.Secret.Hashed().Derive("collection");

    /// <summary>Whether another group matches this definition in everything except, possibly, its safety mode.</summary>
    public bool MatchesIgnoringSafety(DiscoveredGroup other) => other.Safety is { } safety && GroupIdentity.WithSafety(IdWithoutSafety, safety) == other.Id;
}
