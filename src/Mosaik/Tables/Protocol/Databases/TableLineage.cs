using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Tells which tables of one catalog were filled from which other tables (docs/protocol/databases.md#rollbacks). A <i>copy</i> of a table is the
/// target of a complete migration from that table, or from one of its copies. Immutable.
/// </summary>
/// <param name="catalog">The catalog.</param>
/// <param name="getIdentity">Returns the identity of a table of this database by its id.</param>
internal sealed class TableLineage(Catalog catalog, Func<ulong, UniqueId> getIdentity)
{
    private readonly ILookup<string, CatalogTable> _targetsBySource = catalog.Tables.Where(static table => TableMigrationRecord.Of(table) is not null)
        .ToLookup(static table => TableMigrationRecord.Of(table)?.Source ?? "", StringComparer.Ordinal);

    public Catalog Catalog => catalog;

    /// <summary>Whether a copy has changed since its migration, other than by expiration or in ephemeral rows.</summary>
    public static bool WasWritten(DatabaseState state, CatalogTable copy) => state.FindTable(copy.Id)?.LastWriteRevision > TableMigrationRecord.Of(copy)?.CopiedRevision;

    /// <summary>Returns the copies of a table, which need not exist any more.</summary>
    public List<CatalogTable> FindCopies(ulong id) => _targetsBySource.Count == 0 ? [] : FindCopiesOf(getIdentity(id));

    /// <summary>Returns the copies of any collection, or of a table of any database.</summary>
    public List<CatalogTable> FindCopiesOf(UniqueId source)
    {
        List<CatalogTable> copies = [];
        for (var next = -1; next < copies.Count; next++)
        {
            // A name can return after its table was dropped, which closes a cycle.
            foreach (var target in FindTargets(next < 0 ? source : getIdentity(copies[next].Id)))
            {
                if (getIdentity(target.Id) != source && TableMigrationRecord.Of(target)?.CopiedRevision is not null && !copies.Contains(target))
                    copies.Add(target);
            }
        }

        return copies;
    }

    /// <summary>Returns the table from which a migration has started to fill a table, or null.</summary>
    public CatalogTable? FindSource(ulong id) => catalog.Tables.FirstOrDefault(table => FindTargets(getIdentity(table.Id)).Any(target => target.Id == id));

    /// <summary>Returns the copies of a table, and the tables of which it is a copy.</summary>
    public IEnumerable<CatalogTable> FindRelatives(ulong id) =>
        catalog.Tables.Where(table => FindCopies(table.Id).Exists(copy => copy.Id == id)).Union(FindCopies(id));

    private IEnumerable<CatalogTable> FindTargets(UniqueId source) => _targetsBySource[TableMigrationRecord.GetSource(source)];
}
