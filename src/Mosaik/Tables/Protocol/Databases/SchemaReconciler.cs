using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Compares one release's schema with a database's catalog, and decides what to declare and which tables are usable
/// (docs/protocol/databases.md). A schema is declared completely or not at all, so that a refused release leaves nothing behind.
/// </summary>
internal sealed class SchemaReconciler(CatalogTable[] tables, IndexDefinition[] indexes)
{
    // Merging prefers the local names, so two releases would overwrite each other's layouts forever. Each records its layout only once.
    private readonly HashSet<ulong> _recordedLayouts = [];
    private readonly Dictionary<ulong, byte[]> _proposedLayouts = [];

    // The layouts that match the catalog of a log that is being replayed. A later entry may still record another release.
    private readonly HashSet<ulong> _replayedLayouts = [];
    private bool _isReplaying;

    // A complete copy is not enough to use a table: its migration must also have checked the source for late writes.
    private readonly Dictionary<ulong, (string Reason, bool FailsFast)?> _migrationBlockers = [];

    /// <summary>The last result of <see cref="Check"/>.</summary>
    public SchemaProblem? Refusal { get; set; }

    /// <summary>Whether two consecutive states lead to the same plan. Unlike <see cref="Plan"/>, this is cheap enough for every state.</summary>
    public static bool HaveSamePlan(DatabaseState before, DatabaseState after, SchemaPlan plan) =>
        ReferenceEquals(before.Catalog, after.Catalog) && (plan.IsReady || GetProgress(before) == GetProgress(after));

    /// <summary>Returns why a declaration must not be sent, or null. The check reads all rows of the tables that get an index.</summary>
    /// <param name="declaration">The planned declaration.</param>
    /// <param name="state">The state for which it was planned.</param>
    /// <param name="freeBytes">The free capacity of the tightest quota among the voters.</param>
    /// <param name="findMismatch">Returns why a row's index key differs from its deserialized members, or null.</param>
    /// <param name="isVerbatim">Whether the explicit keys of an index need no comparison. Null compares all rows.</param>
    public static SchemaProblem? Check(
        TableCommand.Declare declaration, DatabaseState state, long freeBytes, Func<IndexDefinition, TableItem, string?> findMismatch,
        Func<IndexDefinition, bool>? isVerbatim = null)
    {
        long bytes = 0;
        foreach (var index in declaration.Indexes.Select(static encoded => IndexDefinition.Decode(encoded)).OfType<IndexDefinition>())
        {
            if (state.FindTable(index.TableId) is not { Items: { Count: > 0 } rows })
                continue;
            var name = Describe(index, state.Catalog.FindTable(index.TableId));
            var skipsExplicitKeys = isVerbatim?.Invoke(index) == true;
            foreach (var item in rows)
            {
                var row = (TableItem)item;
                bytes += IndexEntry.Measure(index, row, out var isExplicit);
                if (bytes <= freeBytes && !(isExplicit && skipsExplicitKeys) && findMismatch(index, row) is { } mismatch)
                    return new(SchemaProblemKind.Refused, $"{name} would be wrong for an existing row", mismatch.TrimEnd('.')) { Row = (index.TableId, row) };
            }

            if (bytes > freeBytes)
            {
                return new(
                    SchemaProblemKind.Refused, $"{name} does not fit the quota: the new indexes need at least {Usage.FormatBytes(bytes)}",
                    "Raise the memory or disk quota of all replicas, remove rows, or roll back");
            }
        }

        return null;
    }

    public static string Describe(IndexDefinition index, CatalogTable? table) =>
        $"the {(index.IsUnique ? "unique " : "")}index {index.Name} of the table '{table?.Name}'";

    /// <summary>Returns why a release's types cannot read the stored table of the same name, or null.</summary>
    public static string? FindConflict(CatalogTable local, CatalogTable stored) => stored.Id != local.Id || stored.ValueType != local.ValueType
        ? $"It has ({stored.KeyType}, {stored.ValueType}), but this release declares ({local.KeyType}, {local.ValueType})"
        : Layout.Decode(stored.Layout) is { } layout ? Layout.Decode(local.Layout)?.FindConflict(layout, keysMayGrow: true) : null;

    /// <summary>Records why a table's migration holds back calls, or null if it admits them. Returns false if nothing has changed.</summary>
    public bool TrySetMigrationBlocker(ulong tableId, (string Reason, bool FailsFast)? blocker)
    {
        var hasChanged = _migrationBlockers.GetValueOrDefault(tableId) != blocker;
        _migrationBlockers[tableId] = blocker;
        return hasChanged;
    }

    /// <summary>Called after a snapshot was loaded or the log was discarded, because the new catalog may predate this release.</summary>
    public void OnStateReplaced()
    {
        _recordedLayouts.Clear();
        _replayedLayouts.Clear();
    }

    /// <summary>Records whether the next states may be older than the group's state.</summary>
    public void SetReplaying(bool isReplaying)
    {
        _isReplaying = isReplaying;
        if (isReplaying || _replayedLayouts.Count == 0)
            return;
        _recordedLayouts.UnionWith(_replayedLayouts);
        _replayedLayouts.Clear();
    }

    public SchemaPlan Plan(DatabaseState state)
    {
        List<SchemaProblem> problems = [];
        var changedTables = tables.Select(table => PlanTable(table, state.Catalog.FindTable(table.Name), state, problems)).OfType<CatalogTable>().ToArray();
        var newIndexes = Array.FindAll(indexes, index => state.FindIndex(index.Id) is null);
        problems.AddRange(newIndexes.Select(index => Await(index, "has not been declared yet")));

        var declaration = changedTables.Length + newIndexes.Length == 0
            ? null
            : new TableCommand.Declare(state.Catalog.Version, changedTables, Array.ConvertAll(newIndexes, static index => index.Encoded), []);
        var conflict = problems.Find(static problem => problem.Kind == SchemaProblemKind.Refused);
        if (declaration is null)
            Refusal = null;
        else if (conflict is null && state.Catalog.FindProblem(declaration) is { } limit)
            conflict = new(SchemaProblemKind.Refused, limit, "'mosaik database show' lists the tables and indexes");
        if ((conflict ?? Refusal) is { } refusal)
        {
            // Nothing will be declared, so calls must not wait. A table that only lacks an index stays open, so that rows can be removed.
            problems = problems.ConvertAll(problem =>
                problem.Kind == SchemaProblemKind.Pending ? refusal with { BlockedTable = problem.IndexId == 0 ? problem.BlockedTable : 0 } : problem);
        }

        problems.AddRange(indexes.Where(index => state.Catalog.FindTable(index.TableId)?.Access != TableAccess.Filling)
            .Select(index => FindProblem(state.FindIndex(index.Id))).OfType<SchemaProblem>());
        return new SchemaPlan(conflict is null ? declaration : null, [.. problems.OrderByDescending(static problem => problem.Kind)])
        {
            UnenforcedIndexes = Array.FindAll(indexes, index => index.IsUnique && state.FindIndex(index.Id) is not { IsEnforced: true }),
        };
    }

    private static int GetProgress(DatabaseState state) => state.Indexes.Sum(static index => (index.IsComplete ? 1 : 0) + (index.IsReady ? 1 : 0));

    /// <summary>Adds a table's problems to the list, and returns the catalog entry to declare, if any.</summary>
    private CatalogTable? PlanTable(CatalogTable local, CatalogTable? stored, DatabaseState state, List<SchemaProblem> problems)
    {
        const string ConflictFix = "Restore the earlier types, or give the table a new name and fill it with TableOptions.Migration";
        if (_migrationBlockers.GetValueOrDefault(local.Id) is var (reason, failsFast))
            problems.Add(new(SchemaProblemKind.Filling, $"the table '{local.Name}' awaits its migration: {reason}") { BlockedTable = local.Id, FailsFast = failsFast });
        _replayedLayouts.Remove(local.Id);
        if (stored is null)
        {
            _recordedLayouts.Remove(local.Id);
            Block(SchemaProblemKind.Pending, "has not been declared yet; await When.Online() before a synchronous read");
            return local;
        }

        var (layout, storedLayout) = (Layout.Decode(local.Layout), Layout.Decode(stored.Layout));
        if (FindConflict(local, stored) is { } conflict)
        {
            Block(SchemaProblemKind.Refused, $"exists with incompatible types. {conflict.TrimEnd('.')}", ConflictFix);
            return null;
        }

        if (stored.Access == TableAccess.Filling && local.Access != TableAccess.Filling)
            Block(SchemaProblemKind.Refused, "has an incomplete migration", "Declare its TableOptions.Migration, or remove the table with 'mosaik database drop'");
        else if (stored.Access == TableAccess.Filling)
            Block(SchemaProblemKind.Filling, "is being filled by a migration");
        if (layout is null || _recordedLayouts.Contains(local.Id))
            return null;
        var merged = storedLayout is null ? local.Layout : new LayoutRecord(layout).Merge(storedLayout).Layout.Encoded.ToArray();
        if (stored.Layout.SequenceEqual(merged) || (_proposedLayouts.TryGetValue(local.Id, out var proposed) && stored.Layout.SequenceEqual(proposed)))
        {
            (_isReplaying ? _replayedLayouts : _recordedLayouts).Add(local.Id);
            return null;
        }

        // A row must not use a new member or enum value before the catalog protects its meaning from other releases.
        // Recording a harmless JSON schema holds back no call, so that an upgrade of the library needs no write to become ready.
        var protectedLayout = storedLayout is null ? null : JsonHistory.RemoveFrom(storedLayout);
        if (protectedLayout is null || !protectedLayout.Merge(JsonHistory.RemoveFrom(layout)).Equals(protectedLayout)
            || ReleaseCheck.FindChanges(local, state).Count > 0)
            Block(SchemaProblemKind.Pending, "has changed types that have not been declared yet");
        return stored with { Layout = _proposedLayouts[local.Id] = merged };

        void Block(SchemaProblemKind kind, string predicate, string? fix = null) =>
            problems.Add(new(kind, $"the table '{local.Name}' {predicate}", fix) { BlockedTable = local.Id });
    }

    private SchemaProblem? FindProblem(IndexState? index) => index switch
    {
        null or { IsReady: true } => null,
        { IsComplete: false } => Await(index.Definition, "is being built"),
        _ => new(
            SchemaProblemKind.Duplicates, $"{Describe(index.Definition)} is not enforced, because rows have duplicate keys",
            "Change or remove the rows that the status and the log name, for example with 'mosaik table', and the rollout continues")
        {
            IndexId = index.Definition.Id,
        },
    };

    // The release relies on its unique indexes, so their tables wait for them.
    private SchemaProblem Await(IndexDefinition index, string predicate) =>
        new(SchemaProblemKind.Pending, $"{Describe(index)} {predicate}") { IndexId = index.Id, BlockedTable = index.IsUnique ? index.TableId : 0 };

    private string Describe(IndexDefinition index) => Describe(index, Array.Find(tables, table => table.Id == index.TableId));
}
