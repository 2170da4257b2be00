namespace Mosaik.Primitives;

/// <summary>Identifies a replicated collection.</summary>
/// <remarks>
/// This is a strongly typed <see cref="UniqueId"/>. It converts implicitly from a string (see
/// <see cref="UniqueId.From(string)"/>) and to <see cref="UniqueId"/>, and explicitly from <see cref="UniqueId"/>.
/// </remarks>
public readonly partial record struct StoreId
{
    static partial void OnNamed(UniqueId id, string text) => RecentNames.Add(id, text);
}
