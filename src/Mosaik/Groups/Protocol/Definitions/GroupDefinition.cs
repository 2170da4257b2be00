using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>The settings from which a group's id is derived, such as its name, types and safety mode (docs/protocol/definitions.md).</summary>
/// <remarks>
/// Changing such a setting changes the id, which would silently create a second, empty group. Nodes compare definitions to detect this.
/// </remarks>
/// <param name="IdWithoutSafety">
/// The hash of all those settings except the safety mode. It is also the group's id with <see cref="Safety.Available"/>.
/// </param>
/// <param name="Family">An id that all definitions of the same name share. It finds the existing group after a setting has changed.</param>
/// <param name="Safety">The configured safety mode.</param>
/// <param name="Description">The kind of group or collection and its data types, for log and error messages.</param>
internal sealed record GroupDefinition(GroupId IdWithoutSafety, UniqueId Family, Safety Safety, string Description)
{
    /// <summary>The id that the group gets if this node bootstraps it.</summary>
    public GroupId Id { get; } = GroupIdentity.WithSafety(IdWithoutSafety, Safety);

    /// <summary>Whether the group may start empty beside related data.</summary>
    public bool AllowsEmptyStart { get; init; }

    /// <summary>For a collection with a secret, the family that the collection had before the secret was added; otherwise null.</summary>
    public UniqueId? FamilyWithoutSecret { get; init; }

    /// <summary>
    /// Computes a collection's <see cref="Family"/> from its group key. The key depends only on the collection's name and secret.
    /// </summary>
    public static UniqueId GetCollectionFamily(GroupKey key) => key.Secret.Hashed().Derive("collection");

    /// <summary>Computes the <see cref="Family"/> of a group that is registered with the .NET host.</summary>
    public static UniqueId GetHostedFamily(GroupKey key, UniqueId signature) => key.Secret.Hashed().Derive("hosted").Derive(signature);

    /// <summary>Computes the <see cref="Family"/> of any other group from its id without the safety mode and the state machine's name.</summary>
    public static UniqueId GetGroupFamily(GroupId familyBaseId) => familyBaseId.Derive("group");

    /// <summary>Returns the definition of the same name in another format.</summary>
    public GroupDefinition WithBaseId(GroupId idWithoutSafety, string description) =>
        new(idWithoutSafety, Family, Safety, description) { AllowsEmptyStart = AllowsEmptyStart, FamilyWithoutSecret = FamilyWithoutSecret };

    /// <inheritdoc cref="NameCore.Judge"/>
    public NameAnswer Judge(NameRelation relation) => NameCore.Judge(AllowsEmptyStart, relation);

    /// <summary>Whether another group matches this definition in everything except, possibly, its safety mode.</summary>
    public bool MatchesIgnoringSafety(DiscoveredGroup other) => other.FindSafety(IdWithoutSafety) is not null;

    /// <summary>Removes the hexadecimal collection id, if there is one, from a label.</summary>
    public static string RemoveCollectionId(string label) =>
        string.Join(' ', label.Split(' ').Where(static word => word.Length != 2 * UniqueId.Length || !word.All(char.IsAsciiHexDigit)));
}
