using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>A database that declares nothing, with which the CLI reads, writes and drops the tables of the catalog.</summary>
internal sealed class RawDatabase(DatabaseSchema schema, NetworkCollections collections) : Database(schema)
{
    /// <summary>Returns a handle of an existing table, without checking the types.</summary>
    public Table<TKey, TValue> OpenTable<TKey, TValue>(string name, DatumFormat? format)
        where TKey : notnull
    {
        var table = ReadState().Catalog.FindTable(name) ?? throw new ArgumentException("The table must exist in the database's catalog.", nameof(name));
        var view = new DatabaseTableView(Instance, table) { Codec = collections.CreateValueCodec<TValue>(DatabaseTableView.GetStoreId(Instance, name), format) };
        if (table.Access == Protocol.Databases.TableAccess.Filling)
            view.Gate.Close(OfflineReason.MigrationPending, "a migration has not finished filling it", failsFast: true);
        else
            view.Gate.Open();
        return Schema.CreateTable<TKey, TValue>(view);
    }

    /// <summary>Drops tables and indexes. Returns false if any remains, because the catalog had changed or a replica has declared it again.</summary>
    public async Task<bool> DropAsync(ulong[] ids, CancellationToken cancellationToken)
    {
        await Driver.ExecuteAsync(new TableCommand.Declare(ReadState().Catalog.Version, [], [], ids), Driver.HistoryDiscarded, cancellationToken).ConfigureAwait(false);
        var catalog = ReadState().Catalog;
        return Array.TrueForAll(ids, id => catalog.FindTable(id) is null && catalog.FindIndex(id) is null);
    }
}
