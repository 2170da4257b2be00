using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// A database's table as the source of a migration. The table is not added to the catalog, so a new installation never creates it.
/// A missing table has no rows.
/// </summary>
internal sealed class DatabaseSourceView(DatabaseTableView table, PeerMarks marks) : CollectionView(table.Instance, table.StoreId)
{
    public override ulong TableId => table.TableId;

    public override CollectionState PublishedState => Instance.PublishedState is var state && state is DatabaseState database
        ? database.FindTable(TableId) ?? CollectionState.Empty
        : state;

    /// <summary>The fact that a node's migration needs a table to stay sealed.</summary>
    public static UniqueId GetSealMark(CollectionView view) => view.Identity.Derive("seal");

    public override MigrationSource CreateMigrationSource(CollectionReader handle) => new Source(handle, table, marks);

    private sealed class Source(CollectionReader handle, DatabaseTableView table, PeerMarks marks) : MigrationSource(handle, table.Instance.Group.NodeContext)
    {
        public override bool IsSealed => IsUnwritten || Entry is { Access: TableAccess.Sealed };

        public override bool IsUnwritten => Entry is null && Instance.Group.IsOnline;

        private SchemaRegistry Schemas => SchemaRegistry.Of(Instance);

        private DatabaseState State => DatabaseState.From(Instance.State);

        private CatalogTable? Entry => State.Catalog.FindTable(table.Name);

        // Ephemeral rows are not copied, and still follow their processes in a sealed table.
        public override string ComputeDigest(CollectionState state) => MigrationPlan.ComputeDigest(state, static item => item is TableItem { Owner: 0 });

        public override string? FindConflict() => base.FindConflict() ?? Entry switch
        {
            null => State.Catalog.ResolveTable(table.Name) is { } renamed
                ? $"its source {table.StoreId:N} is stored under its first name; pass \"{renamed.Name}\" to TableMigration.FromDatabase"
                : null,
            { Access: TableAccess.Filling } => $"another migration has yet to fill its source {table.StoreId:N}; deploy one migration after the other",
            var entry => SchemaReconciler.FindConflict(table.Declaration, entry) is { } conflict
                ? $"its source has other types ({conflict}); {CollectionMigration.SourceMismatchHint}"
                : null,
        };

        public override async ValueTask<string?> RequestSealAsync(CancellationToken cancellationToken)
        {
            var driver = TableDriver.Of(Instance);
            var (historyDiscarded, catalog) = (driver.HistoryDiscarded, State.Catalog);
            if (catalog.FindTable(table.TableId) is { Access: TableAccess.Open } entry && Instance.Group.IsOnline)
                await driver.ExecuteAsync(new(catalog.Version, [entry with { Access = TableAccess.Sealed }], [], []), historyDiscarded, cancellationToken).ConfigureAwait(false);
            return null;
        }

        public override ValueTask<string?> FindIntendedSourceAsync()
        {
            var (state, declaredIds) = (State, Schemas.DeclaredIds);
            if (state.Catalog.Tables.IsEmpty && !Schemas.Tables.Any())
                return base.FindIntendedSourceAsync(); // the name of the database may be misspelled
            var similar = state.Catalog.Tables.FirstOrDefault(other => other.Access == TableAccess.Open
                && !declaredIds.Contains(other.Id) && state.FindTable(other.Id)?.Items.Count > 0);
            return new(Entry is null && similar is not null ? $"the database has the table '{similar.Name}'" : null);
        }

        protected override void OnRequiresSealChanged(bool isRequired)
        {
            if (isRequired)
                marks.Add([GetSealMark(table)], isMigration: true);
            else
                marks.Remove(GetSealMark(table));
            Schemas.SetMigrationSource(table.TableId, isRequired);
        }
    }
}
