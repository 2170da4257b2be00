namespace Mosaik.Primitives;

/// <summary>
/// Maps ids back to the names recently used for them in this process, so that messages can show a name with the hash. Thread-safe.
/// </summary>
/// <remarks>
/// An id is only its 32 bytes, so the names are kept in a bounded table. Code that needs a name for a long time looks it up early and keeps it.
/// </remarks>
internal static class RecentNames
{
    /// <summary>The format specifier that includes an id's name.</summary>
    public const string Format = "N";

    /// <summary>The maximum length of a node or group name.</summary>
    public const int MaxLength = 64;

    private static readonly NameTable Names = new(generationSize: 16 * 1024);

    /// <summary>Records the text that an id was derived from, or a name that it was given. The id's own digits are not a name.</summary>
    public static void Add(UniqueId id, string text)
    {
        if (text.Length == 2 * UniqueId.Length && text.All(char.IsAsciiHexDigit))
            return;
        Names.Add(id, text);
    }

    /// <summary>Returns the name, escaped for a log, or null if none is known.</summary>
    public static string? Find(UniqueId id) => Names.Find(id);

    /// <summary>Formats an id as <c>prices (3d1d92230f)</c>, or as only the short id if its name is unknown.</summary>
    public static string Describe(UniqueId id) => Find(id) is { } name ? $"{name} ({id:S})" : id.ToString("S", null);

    /// <summary>Whether a string is a valid node or group name.</summary>
    public static bool IsValidName(string text) => text.Length <= MaxLength && !string.IsNullOrWhiteSpace(text) && SettingText.Visible(text) == text;
}
