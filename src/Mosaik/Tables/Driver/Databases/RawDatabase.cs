using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>A database that declares nothing, with which the CLI reads, writes and drops the tables of the catalog.</summary>
internal sealed class RawDatabase(DatabaseSchema schema, NetworkCollections collections) : Database(schema)
{
    /// <summary>Returns a handle of an existing table, without checking the types.</summary>
    public Table<TKey, TValue> OpenTable<TKey, TValue>(string name, DatumFormat? format)
        where TKey : notnull
    {
        var table = ReadState().Catalog.ResolveTable(name) ?? throw new ArgumentException("The table must exist in the database's catalog.", nameof(name));
        var view = new DatabaseTableView(Instance, table, name) { Codec = collections.CreateValueCodec<TValue>(DatabaseTableView.GetStoreId(Instance, name), format) };
        if (table.Access == TableAccess.Filling)
            view.Gate.Close(OfflineReason.MigrationPending, "a migration has not finished filling it", failsFast: true);
        else
            view.Gate.Open();

        // The catalog does not say which tables have a sequence, and a needless mark is harmless.
        if (typeof(TKey) == typeof(long) && ReadState().Catalog.FindTable(TableSequence.CounterTableName) is not null)
            _ = new TableSequence(Schema.CreateUndeclaredTable<string, long>(TableSequence.CounterTableName), view, start: 1);
        return Schema.CreateTable<TKey, TValue>(view);
    }

    /// <summary>Drops tables and indexes. Returns false if any remains, because the catalog had changed or a replica has declared it again.</summary>
    public async Task<bool> DropAsync(ulong[] ids, CancellationToken cancellationToken)
    {
        // The record of a migration is lost with its target, so the source remembers the target's name.
        var catalog = ReadState().Catalog;
        var lineage = SchemaRegistry.Of(Instance).GetLineage(catalog);
        Dictionary<ulong, CatalogTable> sources = [];
        var tables = ids.Select(id => catalog.FindTable(id)).OfType<CatalogTable>().ToList();
        foreach (var table in tables)
        {
            if (lineage.FindSource(table.Id) is { } source && !ids.Contains(source.Id))
                sources[source.Id] = sources.GetValueOrDefault(source.Id, source).WithNote(TableNotes.DroppedCopy, table.Name);
        }

        var declaration = new TableCommand.Declare(catalog.Version, [.. sources.Values.OrderBy(static table => table.Id)], [], ids);
        await Driver.ExecuteAsync(declaration, Driver.HistoryDiscarded, cancellationToken).ConfigureAwait(false);
        catalog = ReadState().Catalog;
        foreach (var table in tables.FindAll(table => catalog.FindTable(table.Id) is null))
            await ForgetBackfillsAsync(table.Name, cancellationToken).ConfigureAwait(false);
        return Array.TrueForAll(ids, id => catalog.FindTable(id) is null && catalog.FindIndex(id) is null);
    }
}
