using Mosaik.Collections.Driver;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

// Owns the migrations into a schema's tables, and unseals the tables that a rolled-back migration has left read-only.
internal sealed partial class SchemaDriver
{
    // A starting peer joins the database before it publishes its marks.
    private static readonly TimeSpan UnsealDelay = TimeSpan.FromSeconds(3), UnsealPollInterval = TimeSpan.FromMilliseconds(500);

    private readonly List<Migrator> _migrators = [];
    private readonly List<ulong> _sourceIds = []; // for each started migration; 0 if its source is outside the database
    private readonly List<UniqueId> _publishedMarks = [];
    private Dictionary<ulong, TimeSpan> _unneededSeals = []; // by table id, since when no member has needed the seal

    public required PeerMarks Marks { get; init; }

    public NewTableGuard Guard { get; } = new(database.Instance, tables);

    public DatabaseTableView? SealedTable => Array.Find(tables, table => DatabaseState.From(Instance.PublishedState).Catalog.FindTable(table.TableId)?.Access == TableAccess.Sealed);

    private bool HasSealedTable => SealedTable is not null;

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
        var entries = tables.Where(table => hasAllVoters && catalog.FindTable(table.TableId)?.Access == TableAccess.Sealed && !IsHeld(DatabaseSourceView.GetSealMark(table)))
            .Select(table => catalog.FindTable(table.TableId)).OfType<CatalogTable>().ToList();
        _unneededSeals = entries.ToDictionary(static entry => entry.Id, entry => _unneededSeals.GetValueOrDefault(entry.Id, Context.Now));
        return entries.Find(entry => Context.Now - _unneededSeals[entry.Id] >= UnsealDelay) is { } unneeded
            ? new(catalog.Version, [unneeded with { Access = TableAccess.Open }], [], [])
            : null;

        bool IsHeld(UniqueId mark) => Marks.Contains(mark) || Marks.FindPeers(mark).OfType<PeerId>().Any(peer => bonds.Contains(peer));
    }
}
