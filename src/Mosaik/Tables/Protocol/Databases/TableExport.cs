using Mosaik.Services.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>Presents a table of a database to the CLI in the form of a standalone table.</summary>
internal static class TableExport
{
    private const int MaxListedTables = 20;

    /// <summary>Returns a table whose rows are complete, or the reason why there is none. An empty name is refused with the list of tables.</summary>
    public static (CatalogTable? Table, string Refusal) FindReadable(Catalog catalog, string name) => catalog.ResolveTable(name) switch
    {
        null => (null, DescribeMissingTable(catalog, name)),
        { Access: TableAccess.Filling } => (null, $"a migration has not finished filling the table '{name}'; use the migration's source instead"),
        var table => (table, ""),
    };

    public static (ExportedState? State, string Refusal) Create(DatabaseState database, string name)
    {
        var (table, refusal) = FindReadable(database.Catalog, name);
        if (table is null || database.FindTable(table.Id) is not { } rows)
            return (null, refusal);
        var schema = ($"{TableKind.Instance.Name} of {table.KeyType}, {table.ValueType}", Convert.ToBase64String(table.Layout));
        return (TableKind.Instance.Export(rows.Items) with { Schema = schema }, "");
    }

    public static string DescribeMissingTable(Catalog catalog, string name)
    {
        var names = string.Join(", ", catalog.Tables.Select(catalog.GetDisplayName).Order(StringComparer.Ordinal).Take(MaxListedTables));
        var problem = name.Length == 0 ? "the name of a database must be followed by a table, as in DATABASE/TABLE" : $"the database has no table '{name}'";
        return catalog.Tables.IsEmpty ? problem : $"{problem}; its tables {(catalog.Tables.Length > MaxListedTables ? "include" : "are")} {names}";
    }
}
