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

    private static readonly NameTable SharedNames = CreateTable(); // visible everywhere
    private static readonly NameTable AssignedNames = CreateTable(); // the latest assignments, visible only outside simulations

    /// <summary>
    /// The names of the simulation that runs on this thread, or null. Simulations with equal seeds have equal ids, and a name changes status
    /// texts, which wakes their readers. A name from another simulation would therefore make a run irreproducible.
    /// </summary>
    [field: ThreadStatic]
    public static NameTable? SimulationNames { get; set; }

    public static NameTable CreateTable() => new(generationSize: 16 * 1024);

    /// <summary>Records the name from which an id was derived. All simulations see it, because they may share the id through a static field.</summary>
    public static void Add(UniqueId id, string text)
    {
        if (IsId(text))
            return;
        SharedNames.Add(id, text);
        SimulationNames?.Add(id, text); // other simulations cannot evict this copy
    }

    /// <summary>Records a name that is independent of its id, such as a node's name. A simulation's assignment is hidden from other simulations.</summary>
    public static void Assign(UniqueId id, string text)
    {
        if (IsId(text))
            return;
        AssignedNames.Add(id, text);
        (SimulationNames ?? SharedNames).Add(id, text);
    }

    /// <summary>Returns the name, escaped for a log, or null if none is known.</summary>
    public static string? Find(UniqueId id) => (SimulationNames ?? AssignedNames).Find(id) ?? SharedNames.Find(id);

    /// <summary>Formats an id as <c>prices (3d1d92230f)</c>, or as only the short id if its name is unknown.</summary>
    public static string Describe(UniqueId id) => Find(id) is { } name ? $"{name} ({id:S})" : id.ToString("S", null);

    public static bool IsValidName(string text) => text.Length <= MaxLength && !string.IsNullOrWhiteSpace(text) && SettingText.Visible(text) == text;

    private static bool IsId(string text) => text.Length == 2 * UniqueId.Length && text.All(char.IsAsciiHexDigit);
}
