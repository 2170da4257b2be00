using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>Recognizes a table that was renamed without a migration (docs/protocol/databases.md#protection-against-an-empty-table).</summary>
internal static class RenameDetector
{
    private const int MaxDepth = 3;

    /// <summary>Returns the tables that have rows, and that the node does not use, also not as the source of a migration.</summary>
    public static List<CatalogTable> FindAbandoned(DatabaseState state, HashSet<ulong> declaredIds) =>
        [.. state.Catalog.Tables.Where(table => table.Access == TableAccess.Open && !declaredIds.Contains(table.Id) && state.FindTable(table.Id)?.Items.Count > 0)];

    /// <summary>Returns why a new table may be an abandoned table under another name, or null.</summary>
    /// <param name="table">The new table.</param>
    /// <param name="old">The abandoned table.</param>
    /// <param name="isReplaced">Whether this release of a host has added the new table and dropped the abandoned table, or the new table has a former name.</param>
    public static NameRecord? Compare(CatalogTable table, CatalogTable old, bool isReplaced)
    {
        if (!isReplaced && (table.KeyType != old.KeyType || GetApplicationType(table) is not { } type || type != GetApplicationType(old)))
            return null;
        var evidence = isReplaced ? $"this release no longer declares the table '{old.Name}', which has rows" : $"the undeclared table '{old.Name}' has rows of the same types";
        return new(
            isReplaced ? NameRelation.DroppedName : NameRelation.SameTypes, DataPlace.Database, $"the table '{table.Name}' is new, and {evidence}",
            $"to rename '{old.Name}' to '{table.Name}', set TableOptions.FormerName to \"{old.Name}\", or for other types set TableOptions.Migration to "
            + $"TableMigration.FromDatabase(...). Otherwise set TableOptions.AllowEmptyStart, or remove '{old.Name}' with 'mosaik database drop'");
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
