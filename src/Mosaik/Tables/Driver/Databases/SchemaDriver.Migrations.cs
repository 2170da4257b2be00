using Mosaik.Collections.Driver;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Groups.Driver.Migrating;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

// Owns the migrations into a schema's tables, and unseals the tables that a rolled-back migration has left read-only, unless the ReleaseGuard objects.
internal sealed partial class SchemaDriver : IMigrationTargetOwner
{
    // A starting peer joins the database before it publishes its marks.
    private static readonly TimeSpan UnsealDelay = TimeSpan.FromSeconds(3), UnsealPollInterval = TimeSpan.FromMilliseconds(500);

    private readonly List<Migrator> _migrators = [];
    private readonly List<ulong> _sourceIds = []; // for each started migration; 0 if its source is outside the database
    private readonly List<UniqueId> _publishedMarks = [];
    private Dictionary<ulong, TimeSpan> _unneededSeals = []; // by table id, since when no member has needed the seal
    private volatile (SchemaProblem Problem, ulong HolderId)[] _refusals = [];
    private bool _mayRefuse; // whether the catalog of the last plan admits a refusal

    public required PeerMarks Marks { get; init; }

    public NewTableGuard Guard { get; } = new(database.Instance, tables);

    public DatabaseTableView? SealedTable => Array.Find(tables, table => DatabaseState.From(Instance.PublishedState).Catalog.FindTable(table.TableId)?.Access == TableAccess.Sealed);

    /// <inheritdoc cref="ReleaseGuard.FindRefusals" path="/summary"/>
    public (SchemaProblem Problem, ulong HolderId)[] Refusals => _refusals;

    /// <summary>Whether this release uses the source of a migration even if the target was written. The option belongs to one handle, not to the shared replica.</summary>
    public required bool AcceptsRollback { get; init; }

    public bool HasBeenOnline => Instance.Group.HasBeenOnline;

    private bool HasSealedTable => SealedTable is not null;

    private ReleaseGuard ReleaseGuard =>
        field ??= new([.. tables.Select(static table => new ReleaseGuard.Table(table.Declaration, table.DeclaredName, table.Options.AllowEmptyStart))], AcceptsRollback);

    /// <summary>Whether a state with the catalog of the last plan needs a new plan. The caller holds the registry's lock.</summary>
    public bool HaveRefusalsChanged(DatabaseState state) => _mayRefuse && !FindRefusals(state).SequenceEqual(_refusals);

    public (string Cause, string Fix)? FindNewerCopy(UniqueId source)
    {
        var state = DatabaseState.From(Instance.PublishedState);
        var copies = registry.GetLineage(state.Catalog).FindCopiesOf(source);
        return ReleaseGuard.CheckRollback(state, copies, registry.DeclaredIds, isPrivate: Instance.Options.Secret is not null) is var (_, cause, fix) ? (cause, fix) : null;
    }

    /// <summary>Publishes facts until the schema is closed.</summary>
    public void AddMarks(UniqueId[] facts, bool isMigration)
    {
        Marks.Add(facts, isMigration);
        lock (registry.SyncRoot)
            _publishedMarks.AddRange(facts);
    }

    public void AddMigrator(Migrator migrator, CollectionView source)
    {
        lock (registry.SyncRoot)
        {
            _migrators.Add(migrator);
            _sourceIds.Add(source.Instance == Instance ? source.TableId : 0);
            registry.RecheckRefusals();
        }

        _wake.Set();
    }

    /// <summary>Records why a table's migration holds back calls. Null admits them.</summary>
    public void SetMigrationBlocker(ulong tableId, (string Reason, bool FailsFast)? blocker)
    {
        lock (registry.SyncRoot)
        {
            if (_stopSource.IsCancellationRequested || !_reconciler.TrySetMigrationBlocker(tableId, blocker))
                return;
            Replan(DatabaseState.From(Instance.PublishedState));
            OpenGates();
        }
    }

    private static SchemaReconciler CreateReconciler(DatabaseTableView[] tables, IndexBinding[] indexes)
    {
        var reconciler = new SchemaReconciler(Array.ConvertAll(tables, static table => table.Declaration), Array.ConvertAll(indexes, static index => index.Definition));
        foreach (var table in tables.Where(static table => table.Options.Migration is not null))
            reconciler.TrySetMigrationBlocker(table.TableId, ("its migration is starting", FailsFast: false));
        return reconciler;
    }

    private SchemaPlan GuardPlan(SchemaPlan plan, DatabaseState state)
    {
        _mayRefuse = ReleaseGuard.MayRefuse(state.Catalog);
        _refusals = _mayRefuse ? FindRefusals(state) : [];
        return _mayRefuse ? ReleaseGuard.Amend(plan, state.Catalog, Array.ConvertAll(_refusals, static refusal => refusal.Problem)) : plan;
    }

    private (SchemaProblem Problem, ulong HolderId)[] FindRefusals(DatabaseState state) =>
        ReleaseGuard.FindRefusals(state, registry.GetLineage(state.Catalog), [.. registry.DeclaredIds, .. _sourceIds]);

    private async Task StopMigrationsAsync()
    {
        Migrator[] migrators;
        UniqueId[] marks;
        lock (registry.SyncRoot)
        {
            (migrators, marks) = ([.. _migrators], [.. _publishedMarks]);
            _migrators.Clear();
            _publishedMarks.Clear();
        }

        await Task.WhenAll(migrators.Select(static migrator => migrator.DisposeAsync().AsTask())).ConfigureAwait(false);
        Marks.Remove(marks);
    }

    // A voter that is not connected may still run the migration. If a table is unsealed too early, the migration detects the late writes.
    private TableCommand.Declare? PlanUnsealing()
    {
        var (catalog, bonds) = (GetCatalog(), Instance.Group.Bonds);
        var hasAllVoters = Instance.Group.When.Status.Current.Voters.All(voter => voter.PeerId == Context.LocalId || bonds.Contains(voter.PeerId));
        var entries = tables.Where(table => hasAllVoters && _refusals.Length == 0 && catalog.FindTable(table.TableId)?.Access == TableAccess.Sealed)
            .Where(table => !IsHeld(DatabaseSourceView.GetSealMark(table)) && (AcceptsRollback || !IsCopyInUse(table)) && Context.MigrationTargets.AllowsUnsealing(table.Identity))
            .Select(table => catalog.FindTable(table.TableId)).OfType<CatalogTable>().ToList();
        _unneededSeals = entries.ToDictionary(static entry => entry.Id, entry => _unneededSeals.GetValueOrDefault(entry.Id, Context.Now));
        return entries.Find(entry => Context.Now - _unneededSeals[entry.Id] >= UnsealDelay) is { } unneeded
            ? new(catalog.Version, [unneeded with { Access = TableAccess.Open }], [], [])
            : null;

        bool IsHeld(UniqueId mark) => Marks.Contains(mark) || Marks.FindPeers(mark).OfType<PeerId>().Any(bonds.HasMember);

        // A later release has removed the migration, so it needs no seal, but it can write to the copy at any time.
        bool IsCopyInUse(DatabaseTableView table)
        {
            var (copies, declaredIds) = (registry.GetLineage(catalog).FindCopies(table.TableId), registry.DeclaredIds);
            return !copies.Exists(copy => declaredIds.Contains(copy.Id)) && copies.Exists(copy => Marks.FindPeers(PeerMarks.GetFamily(copy.Name, Instance.Options.Secret))
                .Except(Marks.FindPeers(table.GetIdentity(copy.Id).Derive(table.Identity))).OfType<PeerId>().Any(bonds.HasMember));
        }
    }
}
