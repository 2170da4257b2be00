namespace Mosaik.Primitives;

/// <summary>Identifies a stream (a publish/subscribe topic).</summary>
/// <remarks>
/// This is a strongly typed <see cref="UniqueId"/>. It converts implicitly from a string (see
/// <see cref="UniqueId.From(string)"/>) and to <see cref="UniqueId"/>, and explicitly from <see cref="UniqueId"/>.
/// </remarks>
public readonly partial record struct StreamId
{
    /// <summary>Returns the default stream id for a message type, which is derived from the type's wire name.</summary>
    /// <typeparam name="T">
    /// The message type. Without a <see cref="WireNameAttribute"/>, renaming the type changes the id.
    /// </typeparam>
    /// <returns>The id.</returns>
    public static StreamId Of<T>() => From(WireNames.Of<T>());

    /// <summary>Formats the id as <c>prices (3d1d92230f)</c>, or as only the short id if its name is unknown.</summary>
    internal string Describe() => RecentNames.Describe(_id);

    // Called when an id is created from a string. The id is a hash, so the string is recorded for display.
    static partial void OnNamed(UniqueId id, string text) => RecentNames.Add(id, text);
}
