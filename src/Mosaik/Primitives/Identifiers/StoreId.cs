namespace Mosaik.Primitives;

/// <summary>Names an instance of a replicated collection.</summary>
/// <remarks>
/// A <see cref="UniqueId"/> of its own type: it converts implicitly from text (the from-string rule) and to
/// <see cref="UniqueId"/>, and explicitly back.
/// </remarks>
public readonly partial record struct StoreId
{
    static partial void OnNamed(UniqueId id, string text) => RecentNames.Note(id, text);
}
