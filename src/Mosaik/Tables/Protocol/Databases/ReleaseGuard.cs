namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Refuses a release that would serve a table although the catalog proves that the table's current rows are in another table, as after the
/// rollback of a migration (docs/protocol/databases.md#rollbacks). It also records the release's new names for its tables.
/// </summary>
/// <param name="tables">The tables of the release.</param>
/// <param name="acceptsRollback">Whether an operator has decided that the release may use the source of a migration whose target was written.</param>
internal sealed class ReleaseGuard(ReleaseGuard.Table[] tables, bool acceptsRollback)
{
    /// <summary>Whether <see cref="FindRefusals"/> can have a result in any state with this catalog.</summary>
    public bool MayRefuse(Catalog catalog) =>
        Array.Exists(tables, table => catalog.FindTable(table.Declaration.Id) is not { Access: not TableAccess.Sealed } stored || LacksAlias(table, stored));

    /// <summary>Returns a problem for each refused table, with the id of the table that has its rows.</summary>
    /// <param name="state">The state of the database.</param>
    /// <param name="lineage">The lineage of the state's catalog.</param>
    /// <param name="usedIds">The tables that the node declares, also as the source of a migration. A node that uses both tables does so on purpose.</param>
    public (SchemaProblem Problem, ulong HolderId)[] FindRefusals(DatabaseState state, TableLineage lineage, HashSet<ulong> usedIds)
    {
        List<(SchemaProblem, ulong)> refusals = [];
        foreach (var table in tables)
        {
            var stored = state.Catalog.FindTable(table.Declaration.Id);
            var copies = lineage.FindCopies(table.Declaration.Id);
            var refusal = CheckNewName(table, stored, state, usedIds);
            if (state.Catalog.FindTable(table.Declaration.Name) is null)
                refusal ??= CheckNewTable(table, state, copies, usedIds);
            else if (stored is { Access: TableAccess.Sealed }) // a source that is open again has had its rollback, which a restart must not question
                refusal ??= CheckRollback(state, copies, usedIds, isPrivate: false);
            if (refusal is var (holder, predicate, fix))
                refusals.Add((new(SchemaProblemKind.Refused, $"the table '{table.Name}' {predicate}", fix) { BlockedTable = table.Declaration.Id }, holder.Id));
        }

        return [.. refusals];
    }

    /// <summary>Returns why the sealed source of some copies must not be used again, or null.</summary>
    public (CatalogTable Holder, string Predicate, string Fix)? CheckRollback(DatabaseState state, List<CatalogTable> copies, HashSet<ulong> usedIds, bool isPrivate)
    {
        if (acceptsRollback || copies.Exists(copy => usedIds.Contains(copy.Id)) || copies.FindLast(copy => TableLineage.WasWritten(state, copy)) is not { } newer)
            return null;
        var name = isPrivate ? "a private table" : $"the table '{newer.Name}'";
        return (newer, $"is outdated, because it was migrated to {name}, which has been written since. A rollback would lose those writes, but keep the writes to other tables",
            $"Deploy a release that declares {name}. To roll back without those writes, set IgnoreLateWrites for that table's database in this release, which deletes nothing");
    }

    /// <summary>Adds the refusals to a plan or, if there are none, the aliases that the catalog lacks.</summary>
    public SchemaPlan Amend(SchemaPlan plan, Catalog catalog, SchemaProblem[] refusals)
    {
        if (refusals is [var first, ..])
        {
            // Nothing will be declared, so calls must not wait.
            var others = plan.Problems.Select(problem =>
                problem.Kind == SchemaProblemKind.Pending ? first with { BlockedTable = problem.IndexId == 0 ? problem.BlockedTable : 0 } : problem);
            return plan with { Declaration = null, Problems = [.. refusals, .. others] };
        }

        var declaration = plan.Declaration;
        foreach (var table in plan.Problems is [{ Kind: SchemaProblemKind.Refused }, ..] && declaration is null ? [] : tables)
        {
            var id = table.Declaration.Id;
            if ((declaration?.Tables.FirstOrDefault(other => other.Id == id) ?? catalog.FindTable(id)) is not { } entry || !LacksAlias(table, entry))
                continue;
            declaration ??= new(catalog.Version, [], [], []);
            declaration = declaration with { Tables = [.. declaration.Tables.Where(other => other.Id != id), entry.WithNote(TableNotes.Alias, table.Name)] };
        }

        return plan with { Declaration = declaration };
    }

    private static bool LacksAlias(Table table, CatalogTable? stored) => table.Name != table.Declaration.Name && stored?.HasNote(TableNotes.Alias, table.Name) != true;

    private static bool HasRows(DatabaseState state, CatalogTable table) => state.FindTable(table.Id)?.Items.Count > 0;

    private static (CatalogTable Holder, string Predicate, string Fix)? CheckNewName(Table table, CatalogTable? stored, DatabaseState state, HashSet<ulong> usedIds)
    {
        if (table.AllowsEmptyStart || !LacksAlias(table, stored) || state.Catalog.FindTable(table.Name) is not { } other || !HasRows(state, other) || usedIds.Contains(other.Id))
            return null;
        return (other, $"has the former name '{table.Declaration.Name}', but the database also has rows under the name '{table.Name}'",
            "Remove TableOptions.FormerName to use those rows, or set TableOptions.AllowEmptyStart to ignore them");
    }

    private static (CatalogTable Holder, string Predicate, string Fix)? CheckNewTable(Table table, DatabaseState state, List<CatalogTable> copies, HashSet<ulong> usedIds)
    {
        const string Otherwise = "or set TableOptions.AllowEmptyStart";
        if (table.AllowsEmptyStart)
            return null;
        var name = table.Declaration.Name;
        var unused = state.Catalog.Tables.Where(other => !usedIds.Contains(other.Id)).ToList();
        if (unused.Find(other => other.HasNote(TableNotes.Alias, name) || other.HasNote(TableNotes.Alias, table.Name)) is { } renamed)
        {
            return (renamed, $"would start empty, because it is stored under its first name '{renamed.Name}'",
                renamed.Name == table.Name ? "Remove TableOptions.FormerName" : $"Set TableOptions.FormerName to \"{renamed.Name}\", {Otherwise}");
        }

        if (table.Declaration.Access == TableAccess.Filling)
            return null;
        if (!copies.Exists(copy => usedIds.Contains(copy.Id)) && copies.FindLast(copy => HasRows(state, copy)) is { } successor)
            return (successor, $"would start empty, because a migration has moved its rows to '{successor.Name}'", $"Deploy a release that declares '{successor.Name}', {Otherwise}");
        if (unused.Find(other => other.HasNote(TableNotes.DroppedCopy, name) && HasRows(state, other)) is { } source)
            return (source, $"was dropped and would start empty, although its source '{source.Name}' has rows", $"Declare its TableOptions.Migration to copy them again, {Otherwise}");
        return null;
    }

    /// <summary>A table of a release.</summary>
    /// <param name="Declaration">The table under its stored name.</param>
    /// <param name="Name">The release's name for the table.</param>
    /// <param name="AllowsEmptyStart">Whether the release accepts that the table lacks the rows of related tables.</param>
    internal sealed record Table(CatalogTable Declaration, string Name, bool AllowsEmptyStart);
}
