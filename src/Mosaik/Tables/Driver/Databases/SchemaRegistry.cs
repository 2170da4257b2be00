using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using Mosaik.Collections.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>The schemas with which this node has opened one database. It publishes the database's states in step with their gates.</summary>
internal sealed class SchemaRegistry(CollectionInstance instance, ILogger logger)
{
    private readonly Action<string, long> _recordTableSize = instance.Metrics.AddGauge(
        instance.Services.Groups.Context.Meter.CreateGauge<long>("mosaik.collections.database.table.size", null, "Number of rows in a table of a database."), "table");

    private ImmutableArray<SchemaDriver> _schemas = [];
    private ImmutableArray<ulong> _sourceIds = [];
    private TableLineage? _lineage; // threads that race to fill this cache create equivalent objects

    public Action<long> RecordDuplicates { get; } = instance.Metrics.AddCounter(instance.Services.Groups.Context.Meter.CreateCounter<long>(
        "mosaik.collections.database.duplicates", null, "Writes of this node that a unique index refused."));

    /// <summary>Guards the reconcilers and orders their plans. It must not be acquired under the lock of the <see cref="TableDriver"/>.</summary>
    public Lock SyncRoot { get; } = new();

    public IEnumerable<DatabaseTableView> Tables => _schemas.SelectMany(static schema => schema.Tables);

    public IEnumerable<IndexDefinition> Indexes => _schemas.SelectMany(static schema => schema.Indexes, static (_, index) => index.Definition);

    /// <summary>The ids of the tables and indexes that this node declares, also as the source of a migration. Every node needs the bookkeeping tables.</summary>
    public HashSet<ulong> DeclaredIds =>
    [
        .. _sourceIds, .. Tables.Select(static table => table.TableId), .. _schemas.SelectMany(static schema => schema.Indexes, static (_, index) => index.Definition.Id),
        .. DatabaseState.From(instance.PublishedState).Catalog.Tables.Where(static table => table.Name is BookkeepingTable.Jobs or BookkeepingTable.Backfills)
            .Select(static table => table.Id),
    ];

    /// <summary>Whether the group is online, and calls wait for a declaration or an index build.</summary>
    public bool IsPending => instance.Group.IsOnline && _schemas.Any(static schema => schema.Plan.FindBlocker(tableId: 0) is not null);

    public static SchemaRegistry Of(CollectionInstance database) => TableDriver.Of(database).Schemas!; // a database always has a registry

    public TableLineage GetLineage(Catalog catalog) =>
        _lineage is { } cached && cached.Catalog == catalog ? cached : _lineage = new(catalog, instance.View.GetIdentity);

    /// <summary>Returns the undeclared tables with rows that a collection or a declared table of this node lacks. Dropping them would lose data.</summary>
    public HashSet<ulong> FindUnopenedIds(DatabaseState state)
    {
        var openSources = instance.Services.GetInstances<CollectionInstance>().SelectMany(static other =>
            other.CustomStateMachine is TableMachine { Driver.Schemas: { } schemas } ? schemas.DeclaredIds.Select(other.View.GetIdentity) : [other.View.Identity]);
        var copies = state.Catalog.Tables.Any(static table => table.Migration is not null) ? openSources.SelectMany(GetLineage(state.Catalog).FindCopiesOf) : [];
        var newerIds = copies.Where(copy => TableLineage.WasWritten(state, copy)).Select(static copy => copy.Id);
        return [.. newerIds.Concat(_schemas.SelectMany(static schema => schema.Refusals, static (_, refusal) => refusal.HolderId)).Except(DeclaredIds)];
    }

    public SchemaDriver Add(DatabaseView database, DatabaseTableView[] tables, IndexBinding[] indexes, PeerMarks marks, bool acceptsRollback)
    {
        var schema = new SchemaDriver(this, database, tables, indexes, logger) { Marks = marks, AcceptsRollback = acceptsRollback };
        lock (SyncRoot)
        {
            _schemas = _schemas.Add(schema);
            schema.Replan(DatabaseState.From(instance.PublishedState));
            schema.OpenGates();
            RecheckRefusals();
        }

        schema.Start();
        return schema;
    }

    /// <summary>
    /// Returns the time of the last copy that a restore must not undo, or 0. A copy within the database may be undone if this node would repeat
    /// the copy, or uses only the source. A release that has removed the migration would create the target empty.
    /// </summary>
    public long GetLastImportTime(Catalog catalog)
    {
        var sources = DeclaredIds.Select(id => TableMigrationRecord.GetSource(instance.View.GetIdentity(id))).ToHashSet(StringComparer.Ordinal);
        return catalog.Tables.Max(table => TableMigrationRecord.Of(table) is { } record
            && (!sources.Contains(record.Source) || Tables.Any(view => view.TableId == table.Id && view.Options.Migration is null)) ? record.ImportTime : (long?)null) ?? 0;
    }

    public void SetMigrationSource(ulong tableId, bool isSource) =>
        ImmutableInterlocked.Update(ref _sourceIds, ids => isSource ? ids.Add(tableId) : ids.Remove(tableId));

    public void Remove(SchemaDriver schema)
    {
        lock (SyncRoot)
        {
            _schemas = _schemas.Remove(schema);
            RecheckRefusals();
        }
    }

    /// <summary>Called after the tables that this node uses have changed. The caller holds the lock.</summary>
    public void RecheckRefusals()
    {
        var state = DatabaseState.From(instance.PublishedState);
        foreach (var schema in _schemas.Where(schema => schema.HaveRefusalsChanged(state)))
        {
            schema.Replan(state);
            schema.OpenGates();
        }
    }

    /// <summary>Closes the gates that a state invalidates, publishes the state, and then opens gates. Runs on the group's event loop.</summary>
    public void Publish(TableState state, int rowCount, bool isReplacement)
    {
        RecordTableSizes(DatabaseState.From(instance.PublishedState), (DatabaseState)state);
        lock (SyncRoot)
        {
            foreach (var schema in _schemas)
                schema.OnPublishing((DatabaseState)state, isReplacement);
            instance.View.Publish(state, rowCount);
            foreach (var schema in _schemas)
                schema.OpenGates();
        }
    }

    private void RecordTableSizes(DatabaseState before, DatabaseState after)
    {
        var isSameCatalog = before.Catalog == after.Catalog;
        foreach (var table in isSameCatalog ? [] : before.Catalog.Tables)
        {
            if (after.FindTable(table.Id) is null)
                _recordTableSize(table.Name, 0);
        }

        for (var i = 0; i < after.Tables.Length; i++)
        {
            if (!isSameCatalog || before.Tables[i] != after.Tables[i])
                _recordTableSize(after.Catalog.Tables[i].Name, after.Tables[i].Items.Count);
        }
    }
}
