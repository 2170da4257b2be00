namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// The facts about a table that follow its <see cref="TableMigrationRecord"/> in <see cref="CatalogTable.Migration"/>
/// (docs/protocol/databases.md#notes). The state machine only stores them, so they need no feature level.
/// </summary>
internal static class TableNotes
{
    /// <summary>The prefix of a name that a release has given to the table.</summary>
    public const string Alias = "alias:";

    /// <summary>The prefix of the name of a table that a migration had filled from this table, and that was dropped.</summary>
    public const string DroppedCopy = "dropped:";

    private const int MaxNotesPerKind = 16;

    /// <summary>Returns the names of one kind of note, oldest first.</summary>
    public static IEnumerable<string> GetNotes(this CatalogTable table, string kind) =>
        GetWords(table).Where(word => word.StartsWith(kind, StringComparison.Ordinal)).Select(word => word[kind.Length..]);

    public static bool HasNote(this CatalogTable table, string kind, string name) => table.GetNotes(kind).Contains(name, StringComparer.Ordinal);

    /// <summary>Adds a note. It replaces the oldest note of its kind if there are too many.</summary>
    public static CatalogTable WithNote(this CatalogTable table, string kind, string name)
    {
        var names = table.GetNotes(kind).Union([name], StringComparer.Ordinal).TakeLast(MaxNotesPerKind);
        var others = GetWords(table).Where(word => !word.StartsWith(kind, StringComparison.Ordinal));
        return table with { Migration = string.Join(' ', others.Concat(names.Select(text => kind + text))) };
    }

    public static string GetRecord(this CatalogTable table) => string.Join(' ', GetWords(table).Where(static word => !IsNote(word)));

    public static CatalogTable WithRecord(this CatalogTable table, string record) =>
        table with { Migration = string.Join(' ', GetWords(table).Where(IsNote).Prepend(record)) };

    /// <summary>Finds a table by a name that a user has typed, which is its stored name or an alias.</summary>
    public static CatalogTable? ResolveTable(this Catalog catalog, string name) =>
        catalog.FindTable(name) ?? catalog.Tables.FirstOrDefault(table => table.HasNote(Alias, name));

    /// <summary>Returns the newest name by which <see cref="ResolveTable"/> finds a table.</summary>
    public static string GetDisplayName(this Catalog catalog, CatalogTable table) =>
        table.GetNotes(Alias).LastOrDefault(alias => catalog.ResolveTable(alias)?.Id == table.Id) ?? table.Name;

    private static string[] GetWords(CatalogTable table) => table.Migration?.Split(' ') ?? [];

    private static bool IsNote(string word) => word.Contains(':', StringComparison.Ordinal);
}
