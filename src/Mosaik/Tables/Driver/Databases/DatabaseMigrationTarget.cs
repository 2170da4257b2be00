using Mosaik.Collections;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// A database's table that a migration fills. The record is in the catalog, and changes together with the table's <see cref="TableAccess"/>, so no
/// state or backup of the database has a partial copy that could be served (docs/protocol/databases.md#migrations).
/// </summary>
internal sealed class DatabaseMigrationTarget(SchemaDriver schema, DatabaseTableView table, MigrationPlan plan, CollectionReader sourceHandle)
    : MigrationTarget(table, new MigrationGate(table.StoreId, table.Instance.Group.NodeContext), plan), IMigrationProgress
{
    private readonly DatabaseTableView _table = table;
    private readonly string _sourceKey = TableMigrationRecord.GetSource(sourceHandle.View.Identity);

    /// <summary>The fact that a node declares this migration.</summary>
    public UniqueId Mark => View.Identity.Derive(sourceHandle.View.Identity);

    public required bool IsWritable { get; init; }

    /// <summary>The last id of each table's sequence, or null if the schema has no sequence.</summary>
    public required Table<string, long>? SequenceCounters { get; init; }

    public bool IsOnline => Instance.Group.IsOnline && State.FindTable(View.TableId) is not null;

    public override int Count => State.FindTable(View.TableId)?.Items.Count ?? 0;

    public override bool AllowsEmptyStart => _table.Options.AllowEmptyStart;

    public override bool CanReceiveCopy => Count == 0 || State.Catalog.FindTable(View.TableId) is { Access: TableAccess.Filling };

    private DatabaseState State => DatabaseState.From(Instance.State);

    public override string? FindObstacle(MigrationSource source)
    {
        if (AllowsEmptyStart || !CanReceiveCopy || !source.IsUnwritten)
            return null;
        if (sourceHandle.StoreId.Name is { } name && name != _table.Name && State.Catalog.ResolveTable(name) is not null)
            return $"its source '{name}' is a table of the database, but is declared as a standalone table; use TableMigration.FromDatabase";

        // A standalone source that was restored too is not missing. It had no rows at the restored time.
        var isSourceRestored = sourceHandle.View is not DatabaseSourceView
            && sourceHandle.SharedInstance.Group.When.Status.Current is { IsOnline: true, Core.History.RecoveryTerm.IsZero: false };
        return Count == 0 && (!IsRestored || isSourceRestored)
            ? null
            : $"the database has no complete copy, and its source {sourceHandle.StoreId:N} has no data; restore the source too, or set TableOptions.AllowEmptyStart";
    }

    public override List<byte[]> BuildCommands(object items)
    {
        var scratch = new TableCore(TableLimits.Default, isDatabase: true);
        var indexes = schema.Indexes.Select(static index => index.Definition).Concat(State.Catalog.Indexes).Where(index => index.TableId == View.TableId);
        Apply(new TableCommand.Declare(ExpectedVersion: 0, [_table.Declaration], [.. indexes.Select(static index => index.Encoded)], Drops: []).Encode());
        var commands = Plan.BuildCommands(items, Apply, Instance.Options.MaxCommandBytes);
        foreach (var index in DatabaseState.From(scratch.Freeze()).Indexes)
        {
            if (index.FindDuplicates() is var (first, second) && _table.Renderer.Value is var renderer)
            {
                throw new MigrationFailedException(
                    $"the rows {renderer.FormatKey(first)} and {renderer.FormatKey(second)} would have the same key in the unique index {index.Definition.Name}; "
                    + "correct the rows in the source, or the conversion");
            }
        }

        var otherBytes = TableDriver.Of(Instance).ReadLocked(core =>
            core.HeapBytes - core.Tables.Where(rows => rows.Id == View.TableId).Sum(static rows => rows.GetTotals().HeapBytes));
        Instance.Group.Quota.ThrowIfStateExceedsQuota(otherBytes + scratch.HeapBytes);
        return commands;

        int Apply(byte[] command)
        {
            scratch.Apply(command, term: 0, time: 0);
            return scratch.Count;
        }
    }

    public override void OnGateChanged() => schema.SetMigrationBlocker(View.TableId, Gate.IsOpen ? null : (Gate.ClosedReason, Gate.FailsFast));

    public string? Read() => Read(State.Catalog);

    public async ValueTask<Optional<string>> GetAsync(CancellationToken cancellationToken)
    {
        await Instance.ReadBarrier.WaitAsync(Instance.Options.WriteTimeout, cancellationToken).ConfigureAwait(false);
        return Read() is { } text ? new Optional<string>(text) : default(Optional<string>);
    }

    public async ValueTask<bool> TryCompareExchangeAsync(Optional<string> expected, string text, CancellationToken cancellationToken)
    {
        var (term, catalog, record) = (Instance.Group.When.Status.Current.Core.Term, State.Catalog, MigrationRecord.Parse(text));
        if (catalog.FindTable(View.TableId) is not { } entry || Read(catalog) != (expected.HasValue ? expected.Value : null))
            return false;

        // A record without a term accepts a table that is in use as it is.
        var isCopy = record.Term != 0;
        if (isCopy ? new Term(record.Term) != term : entry.Access == TableAccess.Filling)
            return false;
        if (record.IsComplete)
            await CarrySequenceAsync(cancellationToken).ConfigureAwait(false);
        var isImport = isCopy && Count > 0;
        entry = entry.WithRecord(new TableMigrationRecord(_sourceKey, isImport ? Instance.Group.Time.QuorumTimeMs : 0, text).Encode()) with
        {
            Access = !isCopy ? entry.Access : record.IsComplete ? TableAccess.Open : TableAccess.Filling,
        };
        await Instance.Group.ExecuteAsLeaderAsync([new TableCommand.Declare(catalog.Version, [entry], [], []).Encode()], term, cancellationToken).ConfigureAwait(false);
        return Read() == text;
    }

    public IEnumerable<PeerId?> FindPeersWithMigration() => schema.Marks.FindPeers(Mark);

    public ValueTask DisposeAsync() => default; // the schema owns the database's handle and the mark

    // The copied rows do not show the ids of removed rows. The counter is raised before the table opens, and raising it twice is harmless.
    private async Task CarrySequenceAsync(CancellationToken cancellationToken)
    {
        if (SequenceCounters is null || sourceHandle.SharedInstance.State is not DatabaseState state
            || state.Catalog.FindTable(sourceHandle.View.TableId) is not { } source)
            return;

        // The source may be in another database. The table of counters has the same id in every database.
        var sourceSchemas = SchemaRegistry.Of(sourceHandle.SharedInstance);
        var last = new SequenceCounter(SequenceCounters.View.TableId, SequenceCounters.Codec, source.Id, source.Name, start: 1, sourceSchemas.GetLineage).GetLastId(state);
        await SequenceCounters.TransactAsync(transaction =>
        {
            if (last > (transaction.Find(_table.Name)?.Value ?? 0))
                transaction.Set(_table.Name, last);
        }, cancellationToken).ConfigureAwait(false);
    }

    private string? Read(Catalog catalog) =>
        TableMigrationRecord.Of(catalog.FindTable(View.TableId)) is { } record && record.Source == _sourceKey ? record.Progress : null;
}
