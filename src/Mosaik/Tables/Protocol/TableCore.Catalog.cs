using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Protocol;

// The catalog of a database, and the commands that only a database has (docs/protocol/databases.md#commands). Each visible change gets a revision,
// so that readers can wait for the change.
internal sealed partial class TableCore
{
    private SecondaryIndex[] _indexes = []; // in the order of the catalog
    private (TableState[] Tables, IndexState[] Indexes) _frozen = ([], []); // valid only for the tables that have not changed since the last freeze
    private ulong _skippedTo;
    private long _expiredRowsOfDroppedTables;

    public bool IsDatabase => isDatabase;

    public Catalog Catalog { get; private set; } = Catalog.Empty;

    public bool IsBuildingIndex => _tracker.Totals.IncompleteIndexes > 0;

    /// <summary>The command that continues to build an index, or null. The smallest table goes first, so that a large table does not delay it.</summary>
    public TableCommand? GetNextBuildCommand()
    {
        const int SweepsPerStep = 4; // each step costs a round trip, and delays writes by a few milliseconds
        return IsBuildingIndex && _indexes.Where(static index => index.Cursor is not null).MinBy(static index => index.Table.Count) is { } next
            ? new TableCommand.BuildIndex(next.Definition.Id, (uint)Math.Min(SweepsPerStep * limits.MaxSweepRows, TableLimits.MaxTransactionRows))
            : null;
    }

    private TableRows? FindTable(ulong id) => Catalog.TryLocateTable(id, out var position) ? Tables[position] : null;

    public SecondaryIndex? FindIndex(ulong id) => Catalog.TryLocateIndex(id, out var position) ? _indexes[position] : null;

    private DatabaseState FreezeDatabase()
    {
        while (_tracker.TryTakeChangedSinceFreeze(out var position))
        {
            var table = Tables[position];
            _frozen.Tables[position] = table.FrozenState ??= Freeze(table);
            foreach (var index in table.Indexes)
            {
                Invariant.Always(Catalog.TryLocateIndex(index.Definition.Id, out var indexPosition), "the catalog has every index of a table");
                _frozen.Indexes[indexPosition] = index.Freeze();
            }
        }

        return new(Revision, _epochs, Catalog, _frozen.Tables.AsSpan().ToArray(), _frozen.Indexes.AsSpan().ToArray())
        { RepairCount = RepairCount, NextExpiry = NextExpiry, SkippedTo = _skippedTo };
    }

    // The caller must also have marked all tables as changed.
    private void DiscardFrozenStates() => _frozen = (new TableState[Tables.Length], new IndexState[_indexes.Length]);

    private void ApplyDatabaseCommand(TableCommand command)
    {
        switch (command)
        {
            case TableCommand.Declare declaration when declaration.ExpectedVersion == Catalog.Version:
                Declare(declaration);
                break;
            case TableCommand.ClearTable clear when FindTable(clear.Id) is { Access: not TableAccess.Sealed } table:
                var tombstoneBudget = 0;
                RemoveRange(table, new ReadCondition([], [0xff], Count: 0, Revision: 0), revision: null, ref tombstoneBudget);
                break;
            case TableCommand.BuildIndex build when FindIndex(build.Id) is { Cursor: not null } index:
                index.Build((int)build.MaxRows);
                AllocateRevision();
                break;
        }
    }

    private void Declare(TableCommand.Declare declaration)
    {
        // A migration clears the table that it fills, so it must not claim a table that has received a row since the sender looked.
        var claimsRows = Array.Exists(declaration.Tables, table => table.Access == TableAccess.Filling
            && FindTable(table.Id) is { Access: not TableAccess.Filling } and ({ Count: > 0 } or { HasSuspendedRows: true }));
        var catalog = Catalog.Apply(declaration, Revision + 1);
        if (claimsRows || catalog.FindProblem() is not null)
            return;
        AllocateRevision();
        var expiredRowCount = ExpiredRowCount;
        SetCatalog(catalog);
        _expiredRowsOfDroppedTables += expiredRowCount - ExpiredRowCount;
        _leases.Keys.ToList().ForEach(RemoveLeaseIfUnused);
    }

    private void SetCatalog(Catalog catalog)
    {
        // The horizon of a new table resets the feeds of a dropped table with the same id.
        var tables = catalog.Tables.ToDictionary(static table => table.Id, table => FindTable(table.Id) ?? new(limits) { Id = table.Id, Horizon = Revision });
        _indexes = [.. catalog.Indexes.Select(index =>
            FindIndex(index.Id) ?? new(index, tables[index.TableId]) { Cursor = tables[index.TableId].Count == 0 ? null : [] })];
        _tracker = new([.. catalog.Tables.Select(table => tables[table.Id])]);
        DiscardFrozenStates();
        Catalog = catalog;
        var indexesByTable = _indexes.ToLookup(static index => index.Table);
        foreach (var (table, entry) in Tables.Zip(catalog.Tables))
        {
            if (table.Access != entry.Access || !table.Indexes.SequenceEqual(indexesByTable[table]))
                (table.Access, table.Indexes, table.FrozenState) = (entry.Access, [.. indexesByTable[table]], null);
        }
    }
}
