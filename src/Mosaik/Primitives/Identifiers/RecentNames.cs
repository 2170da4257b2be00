namespace Mosaik.Primitives;

/// <summary>
/// Remembers the names from which ids were recently created in this process, so that log and error messages can show a name next to the
/// hash. Thread-safe.
/// </summary>
/// <remarks>
/// Ids do not store their names, so the names are kept in a separate table of limited size. Old names are evicted, so code that needs a
/// name long term must look it up early and store it.
/// </remarks>
internal static class RecentNames
{
    /// <summary>The format specifier that includes an id's name.</summary>
    public const string Format = "N";

    /// <summary>The maximum length of a node or group name.</summary>
    public const int MaxLength = 64;

    private static readonly NameTable Names = new(generationSize: 16 * 1024);

    /// <summary>Records an id's name. A string of 64 hexadecimal digits is ignored, because it is the id itself and not a name.</summary>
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

    public static bool IsValidName(string text) => text.Length <= MaxLength && !string.IsNullOrWhiteSpace(text) && SettingText.Visible(text) == text;
}
