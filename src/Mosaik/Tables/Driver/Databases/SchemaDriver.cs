using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Mosaik.Collections.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// Drives one <see cref="SchemaReconciler"/>. Plans are made and applied to the gates while a state is published. A loop checks and sends the
/// declarations; it has no timer while the schema is ready, unless an index needs an <see cref="IndexAudit"/>.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The CancellationTokenSource has no timer, and may be canceled repeatedly.")]
internal sealed partial class SchemaDriver(SchemaRegistry registry, DatabaseView database, DatabaseTableView[] tables, IndexBinding[] indexes, ILogger logger)
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromMilliseconds(100), RecheckInterval = TimeSpan.FromSeconds(2), AuditInterval = TimeSpan.FromSeconds(10);

    private readonly SchemaReconciler _reconciler = CreateReconciler(tables, indexes);
    private readonly DatabaseView[] _views = [.. tables, database];
    private readonly CancellationTokenSource _stopSource = new();
    private readonly Signal _wake = new(database.Instance.Group.NodeContext.Scheduler, database.Instance.Group.NodeContext.TimeProvider);
    private volatile SchemaPlan _plan = new(null, []);
    private SchemaPlan? _nextPlan; // a plan whose gates have been closed, but not opened yet
    private readonly IndexAudit _audit = new(indexes);
    private volatile SchemaProblem? _missedRow;
    private Task _loop = Task.CompletedTask;

    public CollectionInstance Instance => database.Instance;

    public DatabaseTableView[] Tables => tables;

    public IndexBinding[] Indexes => indexes;

    public SchemaPlan Plan => _plan;

    /// <summary>The last result of the <see cref="IndexAudit"/>. The node stays ready, because one row must not stop a running service.</summary>
    public SchemaProblem? MissedRow => _missedRow;

    private GroupsContext Context => Instance.Group.NodeContext;

    public void Start()
    {
        var readiness = new SchemaReadiness(this, logger);
        Guard.TrackReplacedTables(() => [.. registry.DeclaredIds]);
        Context.MigrationTargets.Add(this);
        _loop = Context.Scheduler.StartApplicationCode(() => RunAsync(readiness)); // checking an index deserializes rows
    }

    public async Task StopAsync()
    {
        _stopSource.Cancel();
        await _loop.ConfigureAwait(false);
        await StopMigrationsAsync().ConfigureAwait(false);
    }

    public void OnPublishing(DatabaseState state, bool isReplacement)
    {
        _reconciler.SetReplaying(!Instance.Group.IsOnline);
        if (isReplacement)
            _reconciler.OnStateReplaced();
        if (isReplacement || !SchemaReconciler.HaveSamePlan(DatabaseState.From(Instance.PublishedState), state, _plan) || HaveRefusalsChanged(state))
            Replan(state);
    }

    /// <summary>Makes a plan and closes its gates. The caller holds the registry's lock until it has called <see cref="OpenGates"/>.</summary>
    public void Replan(DatabaseState state)
    {
        _reconciler.SetReplaying(!Instance.Group.IsOnline);
        _nextPlan = GuardPlan(_reconciler.Plan(state), state);
        database.HasProblems |= !_nextPlan.IsReady;
        foreach (var view in _views)
        {
            view.Plan = _nextPlan;
            if (_nextPlan.FindBlocker(view.TableId) is not { } problem)
                continue;
            var kind = problem.Kind == SchemaProblemKind.Filling ? OfflineReason.MigrationPending : OfflineReason.NotYetOnline;
            view.Gate.Close(kind, problem.Reason, failsFast: problem.FailsFast);
        }
    }

    public void OpenGates()
    {
        if (_nextPlan is not { } plan)
            return;
        foreach (var view in _views)
        {
            if (plan.FindBlocker(view.TableId) is null)
                view.Gate.Open();
        }

        (_plan, _nextPlan) = (plan, null);
        database.HasProblems = !plan.IsReady;
        _wake.Set();
    }

    private async Task RunAsync(SchemaReadiness readiness)
    {
        _ = StopWithGroupAsync();
        try
        {
            while (true)
                await _wake.WaitAsync(await AdvanceAsync(readiness).ConfigureAwait(false), _stopSource.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (_stopSource.IsCancellationRequested)
        {
            // The database was closed.
        }
        catch (Exception error)
        {
            await Instance.Group.Loop.PostAsync(() => throw new InvalidOperationException("The database's schema could not be declared.", error)).ConfigureAwait(false);
        }

        Context.MigrationTargets.Remove(this);
        registry.Remove(this);
        readiness.Dispose();
        foreach (var view in _views.Where(static view => !view.Gate.IsOpen))
            view.Gate.Close(OfflineReason.NotYetOnline, "its database was closed before it was ready", failsFast: true);
    }

    private async Task StopWithGroupAsync()
    {
        await Instance.Group.WaitUntilStoppedAsync().WaitAsync(_stopSource.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the group reports its failure
        _stopSource.Cancel();
    }

    /// <summary>Declares what is missing, reports problems, and returns how long to wait if the plan does not change.</summary>
    private async Task<TimeSpan> AdvanceAsync(SchemaReadiness readiness)
    {
        if (_plan is { IsReady: true, Declaration: null } && !HasSealedTable)
            return _audit.IsNeeded ? AuditIndexes(readiness) : Timeout.InfiniteTimeSpan;
        var driver = TableDriver.Of(Instance);
        try
        {
            await Guard.ScanDiskAsync().ConfigureAwait(false);
            await Instance.Group.When.Online().WaitAsync(_stopSource.Token).ConfigureAwait(false);
            await Instance.ReadBarrier.WaitAsync(TimeSpan.FromDays(1), _stopSource.Token).ConfigureAwait(false);
            var (startedAt, historyDiscarded) = (Context.Now, driver.HistoryDiscarded);
            var catalog = GetCatalog();
            var guardRefusal = await Guard.CheckAsync(catalog, _stopSource.Token).ConfigureAwait(false);
            guardRefusal ??= await ActivateIndexLevelAsync().ConfigureAwait(false);
            if ((PlanUnsealing() ?? CheckDeclaration(catalog, guardRefusal)) is { } declaration)
            {
                await driver.ExecuteAsync(declaration, historyDiscarded, _stopSource.Token).ConfigureAwait(false);
                return RetryDelay;
            }

            readiness.Refresh();
            var status = Instance.Group.When.Status; // conditions notice the gates that a refusal has opened only when a status is published
            await Instance.Group.Loop.PostAsync(() => status.Publish(status.Current)).ConfigureAwait(false);
            return (HasSealedTable ? UnsealPollInterval : RecheckInterval) + (10 * (Context.Now - startedAt)); // scanning the rows may use 10% of a core
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException or OperationCanceledException)
        {
            _stopSource.Token.ThrowIfCancellationRequested();
            TablesLog.DeclarationInterrupted(logger, Instance.StoreId, error.Message);
            return RetryDelay;
        }
    }

    /// <summary>Returns why the members cannot build this release's indexes yet, or null.</summary>
    private async Task<SchemaProblem?> ActivateIndexLevelAsync()
    {
        try
        {
            await Instance.Group.ActivateFeatureLevelAsync(indexes.Max(static index => (int?)index.Definition.FeatureLevel) ?? 1, _stopSource.Token).ConfigureAwait(false);
            return null;
        }
        catch (GroupOfflineException error) when (error.Reason == OfflineReason.UpgradePending)
        {
            return new(
                SchemaProblemKind.Refused, $"an index over a member of a key needs a feature level that the database cannot activate yet: {error.Message.TrimEnd('.')}",
                "Start all voters of the database, or replace the lost ones");
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)] // the loop must not keep a state alive
    private Catalog GetCatalog() => DatabaseState.From(Instance.State).Catalog;

    [MethodImpl(MethodImplOptions.NoInlining)] // the loop must not keep a state alive
    private TimeSpan AuditIndexes(SchemaReadiness readiness)
    {
        if (!Instance.Group.IsOnline) // the replica may still be replaying its log
            return AuditInterval;
        DatabaseState state;
        lock (registry.SyncRoot)
            state = DatabaseState.From(Instance.PublishedState);
        var (startedAt, previous) = (Context.Now, _missedRow);
        _missedRow = _audit.FindMissedRow(state, _stopSource.Token);
        if (_missedRow is { } problem && !SchemaProblem.AreAlike(problem, previous))
            TablesLog.IndexMissesRow(logger, Instance.StoreId, readiness.NameRow(problem).Reason);
        return AuditInterval + (20 * (Context.Now - startedAt)); // the audit may use 5% of a core
    }

    /// <summary>Returns the planned declaration, unless there is none or it is refused.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)] // the loop must not keep a state alive
    private TableCommand.Declare? CheckDeclaration(Catalog guardedCatalog, SchemaProblem? guardRefusal)
    {
        TableCommand.Declare? declaration;
        DatabaseState state;
        ulong[] sourceIds;
        lock (registry.SyncRoot)
            (declaration, state, sourceIds) = (_plan.Declaration, DatabaseState.From(Instance.State), _sourceIds.ToArray());
        if (declaration is null || state.Catalog != guardedCatalog) // a new catalog wakes the loop
            return null;
        if (sourceIds.Length < tables.Count(static table => table.Options.Migration is not null))
            return null; // an unknown source would look abandoned; a starting migration wakes the loop
        guardRefusal ??= Guard.CheckRenames(state, () => [.. registry.DeclaredIds, .. sourceIds]);
        var bindings = indexes.ToDictionary(static index => index.Definition.Id);
        var refusal = guardRefusal ?? SchemaReconciler.Check(declaration, state, Instance.Group.Quota.GetFreeBytes(QuotaReserve.None), (index, row) =>
        {
            _stopSource.Token.ThrowIfCancellationRequested();
            return bindings[index.Id].FindMismatch(row.GetPart(1));
        }, index => bindings[index.Id].IsVerbatim) ?? CheckTypes(declaration, state);
        lock (registry.SyncRoot)
        {
            if (!SchemaProblem.AreAlike(refusal, _reconciler.Refusal)) // each new plan wakes the loop
            {
                state = DatabaseState.From(Instance.State);
                _reconciler.Refusal = refusal;
                Replan(state);
                OpenGates();
            }
        }

        return refusal is null ? declaration : null;
    }

    /// <summary>Returns why this release would misread rows, or null.</summary>
    private SchemaProblem? CheckTypes(TableCommand.Declare declaration, DatabaseState state) => tables
        .Where(table => Array.Exists(declaration.Tables, entry => entry.Id == table.TableId))
        .Select(table => ReleaseCheck.Check(
            table.Declaration, state, row => table.Codec?.CanDecode(row.GetPart(1)) != false, () => _stopSource.Token.ThrowIfCancellationRequested()))
        .FirstOrDefault(static refusal => refusal is not null);
}
