namespace Mosaik.Primitives;

/// <summary>A role label that a node puts on itself.</summary>
/// <remarks>
/// A <see cref="UniqueId"/> of its own type: it converts implicitly from text (the from-string rule) and to
/// <see cref="UniqueId"/>, and explicitly back.
/// </remarks>
public readonly partial record struct Tag
{
    static partial void OnNamed(UniqueId id, string text) => RecentNames.Note(id, text);
}
