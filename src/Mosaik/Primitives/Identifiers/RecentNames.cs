namespace Mosaik.Primitives;

/// <summary>What ids were called lately in this process, so that messages can name what an id only hashes. Thread-safe.</summary>
/// <remarks>
/// An id is only its 32 bytes, so the names are kept in a bounded table. Code that needs a name for a long time looks it up early and keeps it.
/// </remarks>
internal static class RecentNames
{
    /// <summary>The format of ids that shows a name.</summary>
    public const string Format = "N";

    /// <summary>Most characters of a name that is given to a node or a group.</summary>
    public const int MaxLength = 64;

    private static readonly NameTable Names = new(generationSize: 16 * 1024);

    /// <summary>Records the text that an id was derived from, or a name that it was given. The id's own digits are not a name.</summary>
    public static void Note(UniqueId id, string text)
    {
        if (text.Length == 2 * UniqueId.Length && text.All(char.IsAsciiHexDigit))
            return;
        Names.Note(id, text);
    }

    /// <summary>Returns the name, escaped for a log, or null if none is known.</summary>
    public static string? Find(UniqueId id) => Names.Find(id);

    /// <summary>For people: <c>prices (3d1d92230f)</c>, or the beginning of the id alone.</summary>
    public static string Describe(UniqueId id) => Find(id) is { } name ? $"{name} ({id:S})" : id.ToString("S", null);

    /// <summary>Whether a text can be the name of a node or a group.</summary>
    public static bool IsName(string text) => text.Length <= MaxLength && !string.IsNullOrWhiteSpace(text) && SettingText.Visible(text) == text;
}
