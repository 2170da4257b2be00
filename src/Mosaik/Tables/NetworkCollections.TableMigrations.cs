using Mosaik.Collections.Driver;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <content>Moves tables into and out of databases.</content>
public sealed partial class NetworkCollections
{
    private PeerMarks? _marks;
    private volatile bool _hasOpenedDatabase;

    internal PeerMarks Marks => LazyInitializer.EnsureInitialized(ref _marks, () => new PeerMarks(_context));

    /// <summary>Opens a table of a database as the source of a migration. The returned handle keeps the database open.</summary>
    internal Table<TKey, TValue> OpenSourceTable<TKey, TValue>(StoreId database, string name, CollectionOptions options)
        where TKey : notnull
    {
        var handle = OpenDatabase(database, options with { AllowsEarlyReads = false }); // the application may share this replica
        try
        {
            var table = CreateTableView<TKey, TValue>(handle, name, new TableOptions());
            return new(handle with { View = new DatabaseSourceView(table, Marks) { Codec = table.Codec } });
        }
        catch
        {
            DisposeInBackground(new DatabaseHandle(handle));
            throw;
        }
    }

    internal void StartMigration<TKey, TValue>(
        CollectionHandleContext database, SchemaDriver schema, DatabaseTableView table, RowCodec<TKey, TValue> codec, CollectionMigration migration,
        Table<string, long>? sequenceCounters)
    {
        var plan = CreateMigrationPlan(codec, table.TableId);
        var sourceOptions = migration.Source == database.Instance.StoreId
            ? database.Options with { TypeNames = null }
            : migration.Source.Name is { } name ? database.Options.ReadMigrationSourceOptions?.Invoke(name) : null;
        var isWriter = database.Preference is not null;
        var source = OpenSource(migration, table.StoreId, table.Identity, sourceOptions, plan, isWriter);
        try
        {
            OptionCheck.Require(
                database.Options.IgnoreLateWrites || !Array.Exists(schema.Tables, other => other.Identity == source.View.Identity), nameof(TableOptions.Migration),
                $"must not have a source that the schema declares, because {source.StoreId:N} would stay read-only. Remove that table from the schema, "
                + "or set the database's IgnoreLateWrites to keep writing both tables");
            var target = new DatabaseMigrationTarget(schema, table, plan, source) { IsWritable = isWriter, SequenceCounters = sequenceCounters };
            schema.AddMarks([target.Mark], isMigration: true);
            schema.AddMigrator(new Migrator(target, new MigrationHandles(source, target), migration, _context, _logger), source.View);
        }
        catch
        {
            DisposeInBackground(source);
            throw;
        }
    }

    /// <summary>The commands with which a migration copies another collection into a table. The id of a standalone table is 0.</summary>
    private static MigrationPlan CreateMigrationPlan<TKey, TValue>(RowCodec<TKey, TValue> codec, ulong tableId)
    {
        return MigrationPlan.Create<KeyValuePair<TKey, TValue>>(
            encodeAdd: row => new TableCommand.Copy(EncodeRow(row, lifetime: default)).Encode(),
            encodeClear: _ => tableId == 0 ? new TableCommand.Clear().Encode() : new TableCommand.ClearTable(tableId).Encode(),
            encodeAddWithExpiry: (row, expiresAt) => new TableCommand.CopyExpiring(EncodeRow(row, RowLifetime.Until(expiresAt))).Encode());

        RowWrite EncodeRow(KeyValuePair<TKey, TValue> row, RowLifetime lifetime) =>
            WireKey.Prefix(tableId, codec.EncodeSet(codec.EncodeSortKey(row.Key), row.Key, row.Value, lifetime));
    }

    // The source of a migration (KeepsSettings) is empty in a new installation, and its migration checks the name.
    private StandaloneTableGuard? CreateGuard(CollectionInstance table) =>
        table is { Options: { Migration: null, KeepsSettings: false }, StoreId.Name: { } name }
            ? new(table, name, Marks, () => _hasOpenedDatabase ? Services.GetInstances<CollectionInstance>().FindAll(static other => other.Definition.Type is DatabaseKind) : [])
            : null;
}
