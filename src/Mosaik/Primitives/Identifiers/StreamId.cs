namespace Mosaik.Primitives;

/// <summary>Names a stream of data.</summary>
/// <remarks>
/// A <see cref="UniqueId"/> of its own type: it converts implicitly from text (the from-string rule) and to
/// <see cref="UniqueId"/>, and explicitly back.
/// </remarks>
public readonly partial record struct StreamId
{
    /// <summary>The default id of a stream of this type: the from-string rule applied to its wire name.</summary>
    /// <typeparam name="T">The type of the data. Without a <see cref="WireNameAttribute"/> its id changes with its
    /// name.</typeparam>
    /// <returns>The id.</returns>
    public static StreamId Of<T>() => From(WireNames.Of<T>());

    /// <summary>For people: <c>prices (3d1d92230f)</c>, or the beginning of the id alone if this process has not named it.</summary>
    internal string Describe() => RecentNames.Describe(_id);

    static partial void OnNamed(UniqueId id, string text) => RecentNames.Note(id, text);
}
