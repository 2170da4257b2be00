using Microsoft.Extensions.Logging;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>Reports the problems of a schema to the readiness check, the status and the log. The node keeps voting despite them.</summary>
internal sealed class SchemaReadiness : IReadinessComponent, IDisposable
{
    private const int MaxKeyLength = 80;

    private readonly SchemaDriver _schema;
    private readonly ILogger _logger;
    private readonly IDisposable _findingsRegistration;
    private volatile Tuple<ulong, string>? _duplicateRows; // by index id; finding them scans the index, which a status request must not do
    private volatile bool _wasAwaitingReplicas;
    private SchemaProblem? _loggedProblem;

    public SchemaReadiness(SchemaDriver schema, ILogger logger)
    {
        (_schema, _logger) = (schema, logger);
        var discovery = Instance.Group.NodeContext.Discovery.Driver;
        discovery.Readiness.Add(this);
        _findingsRegistration = discovery.Node.Findings.Register(ReadFindings);
        Instance.Group.Readiness.Migration = this;
    }

    public string Kind => "schema of the database";

    public string Name => Instance.Group.Readiness.Name;

    public bool AffectsReadiness => Instance.Group.Readiness.AffectsReadiness;

    private CollectionInstance Instance => _schema.Instance;

    public void Dispose()
    {
        Instance.Group.NodeContext.Discovery.Driver.Readiness.Remove(this);
        _findingsRegistration.Dispose();
        if (Instance.Group.Readiness.Migration == this)
            Instance.Group.Readiness.Migration = null;
    }

    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        if (_schema.Plan.Problems is not [var problem, ..]) // without the keys of rows, because a probe's response may be public
        {
            _wasAwaitingReplicas = false;
            if (FindOutdatedTable() is { } outdated)
                return ComponentReadiness.NotReady($"is not ready: {outdated.Reason}");
            return _schema.SealedTable is { } table // passes the readiness probe, so that a rollback can finish
                ? new(ComponentState.AwaitingReplicas, $"has the table '{table.Name}', which is sealed until all voters are connected and none declares a migration from it")
                : ComponentReadiness.Ready;
        }

        // A new database has no quorum until the rollout continues, so its undeclared schema must not stop that rollout.
        var isPending = problem.Kind == SchemaProblemKind.Pending;
        if ((isPending || problem.Kind == SchemaProblemKind.Filling) && !Instance.Group.IsOnline
            && Instance.Group.Readiness.CheckReadiness(readinessContext).State is not ComponentState.Ready and var groupState)
        {
            _wasAwaitingReplicas = groupState <= ComponentState.AwaitingReplicas;
            if (_wasAwaitingReplicas && Instance.Group.LogPosition.Index.IsZero && _schema.Guard.Check(Catalog.Empty) is { } refusal)
                return ComponentReadiness.NotReady($"is not ready: {refusal.Reason}");
            return ComponentReadiness.Ready; // the group reports its own state
        }

        var state = problem.Kind == SchemaProblemKind.Filling ? ComponentState.AwaitingReplicas : ComponentState.NotReady;
        var isNewDatabase = isPending && _wasAwaitingReplicas && Instance.Count == 0;
        return new ComponentReadiness(isNewDatabase ? ComponentState.Bootstrapping : state, $"is not ready: {problem.Reason}");
    }

    /// <summary>Looks for two duplicate rows, and logs a new problem. Runs on the schema's loop.</summary>
    public void Refresh()
    {
        if (_schema.Plan.Problems is not [{ Fix: not null } problem, ..])
            return;
        if (DatabaseState.From(Instance.PublishedState).FindIndex(problem.IndexId) is { } index && index.FindDuplicates() is var (first, second))
            _duplicateRows = new(problem.IndexId, $"{FormatKey(index.Definition.TableId, first)} and {FormatKey(index.Definition.TableId, second)}");
        if (problem != _loggedProblem && GetWorstProblem() is { } described)
            TablesLog.SchemaNotReady(_logger, Instance.StoreId, described.Reason);
        _loggedProblem = problem;
    }

    public SchemaProblem NameRow(SchemaProblem problem) =>
        problem.Row is var (tableId, row) ? problem with { Cause = $"{problem.Cause} with the key {FormatKey(tableId, row)}" } : problem;

    private string FormatKey(ulong tableId, StoredItem row) =>
        _schema.Tables.First(table => table.TableId == tableId).Renderer.Value.FormatKey(row) is var key && key.Length <= MaxKeyLength ? key : $"{key[..MaxKeyLength]}…";

    private SchemaProblem? GetWorstProblem() => _schema.Plan.Problems.FirstOrDefault() switch
    {
        { Kind: SchemaProblemKind.Duplicates } problem when _duplicateRows is var (index, rows) && index == problem.IndexId =>
            problem with { Cause = $"{problem.Cause}, such as the rows {rows}" },
        { } problem => NameRow(problem),
        null => FindOutdatedTable(),
    };

    // The plan has no problem if the table was migrated to another database, whose state it does not follow.
    private SchemaProblem? FindOutdatedTable() =>
        _schema.SealedTable is { } table && Instance.Group.NodeContext.MigrationTargets.FindNewerCopy(table.Identity) is var (cause, fix)
            ? new(SchemaProblemKind.Refused, $"the table '{table.DeclaredName}' {cause}", fix)
            : null;

    private IEnumerable<Finding> ReadFindings()
    {
        if (!Instance.Group.IsOnline) // the replica may still be replaying an earlier catalog
            yield break;
        var isPrivate = Instance.Options.Secret is not null;
        var name = isPrivate ? $"{Instance.Group.Id:S}" : Name;
        if (GetWorstProblem() is { Kind: not SchemaProblemKind.Filling } problem) // a migration has its own findings
        {
            var (code, level, state) = problem.Kind switch
            {
                SchemaProblemKind.Refused => ("schema-refused", FindingLevel.Unhealthy, "has refused a release's schema"),
                SchemaProblemKind.Duplicates => ("index-duplicates", FindingLevel.Unhealthy, "has duplicates in a unique index"),
                _ => ("schema-pending", FindingLevel.Notice, "is adding tables or indexes"),
            };
            yield return Create(code, level, state, problem.Cause, "The reporting nodes are not ready, so a rollout waits.", problem.Fix ?? "Let the rollout continue");
        }

        if (_schema.SealedTable is { } table && FindOutdatedTable() is null) // a refused rollback must not be advised to finish
        {
            yield return Create(
                "migration-sealed", FindingLevel.Degraded, "has a table that is sealed by a migration", $"a migration from the table '{table.Name}' has made it read-only",
                "Writes to that table fail on the reporting nodes, and reads miss the writes after the migration.",
                "Finish the rollout or the rollback on all replicas, and start all voters");
        }

        var database = DatabaseState.From(Instance.PublishedState);
        if (_schema.Indexes.Select(index => database.FindIndex(index.Definition.Id)).FirstOrDefault(static index => index?.InvalidCount > 0) is { } invalid)
        {
            var index = SchemaReconciler.Describe(invalid.Definition, database.Catalog.FindTable(invalid.Definition.TableId));
            yield return Create(
                "index-invalid-rows", FindingLevel.Degraded, "has rows that an index cannot read",
                FormattableString.Invariant($"{invalid.InvalidCount} rows have a value of the wrong type for {index}"),
                "Lookups in the index miss these rows.", "Correct the rows, or finish the rollout of the release that writes them");
        }
        else if (_schema.MissedRow is { Fix: { } rowFix } missed)
        {
            yield return Create(
                "index-invalid-rows", FindingLevel.Degraded, "has rows that an index cannot read", NameRow(missed).Cause,
                "The queries that involve such a row fail, and so do the writes that would duplicate it in a unique index.", rowFix);
        }

        Finding Create(string code, FindingLevel level, string state, string cause, string impact, string fix) => new(
            code, level, $"The database '{name}' {state}.", $"'{name}': {(isPrivate ? "the details are private" : cause)}.", impact,
            isPrivate ? "See the readiness check and the log of the reporting nodes." : $"{fix}.")
        {
            Group = Instance.Group.Id,
        };
    }
}
