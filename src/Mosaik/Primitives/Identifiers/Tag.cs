namespace Mosaik.Primitives;

/// <summary>A label that a node publishes about itself, which other nodes use to select peers.</summary>
/// <remarks>
/// This is a strongly typed <see cref="UniqueId"/>. It converts implicitly from a string (see
/// <see cref="UniqueId.From(string)"/>) and to <see cref="UniqueId"/>, and explicitly from <see cref="UniqueId"/>.
/// </remarks>
public readonly partial record struct Tag
{
    static partial void OnNamed(UniqueId id, string text) => RecentNames.Add(id, text);
}
