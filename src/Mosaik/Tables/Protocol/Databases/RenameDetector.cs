using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>Recognizes a table that was renamed without a migration (docs/protocol/databases.md#protection-against-an-empty-table).</summary>
internal static class RenameDetector
{
    private const int MaxDepth = 3;

    /// <summary>Returns why a new table must not be declared, or null.</summary>
    /// <param name="tables">The schema's tables that have no migration and do not allow an empty start.</param>
    /// <param name="declaredIds">The tables that the node uses, also as the source of a migration.</param>
    /// <param name="state">The database's current state.</param>
    public static SchemaProblem? Check(IEnumerable<CatalogTable> tables, HashSet<ulong> declaredIds, DatabaseState state)
    {
        var abandoned = state.Catalog.Tables
            .Where(table => table.Access == TableAccess.Open && !declaredIds.Contains(table.Id) && state.FindTable(table.Id)?.Items.Count > 0)
            .ToLookup(static table => (table.KeyType, GetApplicationType(table)));
        foreach (var table in tables.Where(table => state.Catalog.FindTable(table.Name) is null))
        {
            if (GetApplicationType(table) is { } type && abandoned[(table.KeyType, type)].FirstOrDefault() is { } old)
            {
                return new(
                    SchemaProblemKind.Refused, $"the table '{table.Name}' would start empty, although the undeclared table '{old.Name}' has rows of the same types",
                    $"To rename '{old.Name}' to '{table.Name}', set TableOptions.Migration to TableMigration.FromDatabase(...). Otherwise set "
                    + $"TableOptions.AllowEmptyStart, or remove '{old.Name}' with 'mosaik database drop'");
            }
        }

        return null;
    }

    // The catalog's ValueType is the same for all JSON tables, so only the layout names the type.
    private static string? GetApplicationType(CatalogTable table)
    {
        var layout = Layout.Decode(table.Layout);
        layout = JsonLayout.ExtractSchema(layout) ?? layout;
        return layout?.FindRole("value") is { } role ? GetApplicationType(layout, role.Type, MaxDepth) : null;
    }

    // Returns null for numbers, strings, tuples and their collections, which unrelated tables have in common.
    private static string? GetApplicationType(Layout layout, int type, int depth) => depth == 0 || type == LayoutMember.NoType ? null : layout.Nodes[type] switch
    {
        { Kind: NodeKind.Record, Members: [] or [{ Name: "Item1" or "item1" }, ..] } => null,
        { Kind: NodeKind.Record or NodeKind.Enum or NodeKind.Flags } node => node.Name,
        { Kind: NodeKind.Union, Members: [var firstCase, ..] } => GetApplicationType(layout, firstCase.Type, depth - 1),
        { Members: [.., var element] } node when GetApplicationType(layout, element.Type, depth - 1) is { } name => $"{node.Kind} of {name}",
        _ => null,
    };
}
