using System.Collections.Concurrent;
using Mosaik.Collections.Driver;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// Asks <see cref="NameCore"/> whether a database may create an empty table. It reports the standalone tables and maps of that name on the disk,
/// on peers and in the backup, and the undeclared tables of the database (docs/protocol/databases.md#protection-against-an-empty-table). Thread-safe.
/// </summary>
internal sealed class NewTableGuard
{
    private readonly CollectionInstance _database;
    private readonly CatalogTable[] _tables;
    private readonly (string Name, UniqueId Family)[] _names;
    private readonly HashSet<ulong> _renamedIds; // such a table should exist, unless the installation is new

    // Where each family was seen. A sighting outlasts its peer, because a rolling update stops every replica of the old release.
    private readonly ConcurrentDictionary<(string Name, UniqueId Family), NameRecord> _sightings = [];
    private volatile bool _hasScannedDisk;

    public NewTableGuard(CollectionInstance database, DatabaseTableView[] tables)
    {
        _database = database;
        _tables = [.. tables.Where(IsGuarded).Select(static table => table.Declaration)];
        _renamedIds = [.. tables.Where(static table => table.Options.FormerName is not null).Select(static table => table.TableId)];
        _names =
        [
            .. from table in _tables
               from secret in new[] { database.Options.Secret, default(UniqueId?) }.Distinct()
               select (table.Name, PeerMarks.GetFamily(table.Name, secret)),
        ];
        Context.RegisteredNames?.AddTables(DatabaseName, tables.Select(static table => table.Name).Where(static name => !name.StartsWith('$')));

        // Each table has its own option, and the database's option does not apply to it.
        static bool IsGuarded(DatabaseTableView table) => table.Options is { Migration: null, AllowEmptyStart: false };
    }

    private GroupsContext Context => _database.Group.NodeContext;

    private string DatabaseName => _database.StoreId.Name ?? "";

    public async Task ScanDiskAsync()
    {
        if (!_hasScannedDisk && _names.Length > 0 && Context.DataDirectory is { } data)
        {
            await data.Workers.RunAsync(() =>
            {
                Context.RegisteredNames?.Load();
                foreach (var (id, file) in data.GroupFiles.Find(file => IsKeyed(file.Label) && Array.Exists(_names, table => table.Name == file.Name)))
                {
                    var key = (file.Name ?? "", file.DefinitionFingerprint is { } family ? UniqueId.From(family) : PeerMarks.GetFamily(file.Name ?? "", _database.Options.Secret));
                    if (!Context.Definitions.IsOpen(key.Item2) && file.History is not { AwaitsFirstWrite: true } && DirectoryScanner.HasEntries(data, id, file))
                        AddSighting(key, DataPlace.Disk, "the data directory");
                }
            }).ConfigureAwait(false);
        }

        _hasScannedDisk = true;
    }

    /// <summary>Like <see cref="Check"/>, but also searches the backup.</summary>
    public async Task<SchemaProblem?> CheckAsync(Catalog catalog, CancellationToken cancellationToken)
    {
        var missing = Array.FindAll(_names, table => catalog.FindTable(table.Name) is null);
        if (missing.Length == 0 || Check(catalog) is not null || _database.Group.Driver.BackupPort is not { } backup)
            return Check(catalog);
        var (groups, error) = await backup.FindGroupsAsync([.. missing.Select(static table => table.Family)], cancellationToken).ConfigureAwait(false);
        foreach (var table in missing.Where(table => groups.Exists(group => group.Family == table.Family && IsKeyed(group.Label))))
            AddSighting(table, DataPlace.Backup, "the backup");
        return Check(catalog) ?? (error is null ? null : Refuse([new(
            NameRelation.Unsearched, DataPlace.Backup, $"the backup could not be searched for an earlier table '{missing[0].Name}': {error}",
            "restore access to the backup, or set TableOptions.AllowEmptyStart")]));
    }

    /// <summary>Returns why the tables that the catalog lacks must not be created, or null.</summary>
    public SchemaProblem? Check(Catalog catalog)
    {
        foreach (var table in _names.Where(table => catalog.FindTable(table.Name) is null))
        {
            // A collection with a secret announces no description.
            var groups = Context.Definitions.PeerDefinitionCache.Find(table.Family);
            if (groups.Find(static group => group.HasFlags(GroupStateFlags.Bootstrapped) && (group.Description.Length == 0 || IsKeyed(group.Description))) is { } found)
                AddSighting(table, DataPlace.Peer, $"{found.Peer:N}");
        }

        NameRecord[] search = _hasScannedDisk ? [] : [new(NameRelation.Unsearched, DataPlace.Disk, "this node is searching its data directory for standalone tables")];
        return Refuse(FindSightings(catalog).Concat(search));
    }

    /// <summary>Returns why a new table must not replace an undeclared table, or null. In that case, it reports the data that new tables leave behind.</summary>
    /// <param name="state">The state to which the new tables are about to be added.</param>
    /// <param name="getDeclaredIds">Returns the tables that the node uses, also as the source of a migration.</param>
    public SchemaProblem? CheckRenames(DatabaseState state, Func<HashSet<ulong>> getDeclaredIds)
    {
        var (catalog, names) = (state.Catalog, Context.RegisteredNames);
        var abandoned = RenameDetector.FindAbandoned(state, getDeclaredIds());
        var suspects = (
            from table in _tables.Where(table => catalog.FindTable(table.Name) is null)
            from old in abandoned
            let isReplaced = names is not null && names.IsTableAdded(DatabaseName, table.Name) && names.IsTableDropped(DatabaseName, old.Name)
            let record = RenameDetector.Compare(table, old, isReplaced || _renamedIds.Contains(table.Id))
            where record is not null
            select (old.Id, Record: record with { Replacement = new(table.Name, old.Name, DatabaseName) })).ToList();
        if (Refuse(suspects.Select(static suspect => suspect.Record)) is { } refusal)
            return refusal;
        names?.Remember(suspects.Select(static suspect => suspect.Record));
        _database.Group.Driver.Context.UnopenedData.Track(DataPlace.Database, () =>
        {
            var remaining = RenameDetector.FindAbandoned(DatabaseState.From(_database.PublishedState), getDeclaredIds());
            var renames = suspects.Where(suspect => remaining.Exists(old => old.Id == suspect.Id)).Select(static suspect => suspect.Record);
            return NameCore.Decide(allowsEmptyStart: false, renames.Concat(FindSightings(catalog)));
        });
        return null;
    }

    /// <summary>Reports the undeclared tables beside which a table has started empty in an earlier process, for as long as they have rows.</summary>
    public void TrackReplacedTables(Func<HashSet<ulong>> getDeclaredIds)
    {
        if (Context.RegisteredNames is not { } names)
            return;
        _database.Group.Driver.Context.UnopenedData.ReplacedTables = () => !_database.Group.HasBeenOnline || !names.HasReplacements ? default : NameCore.Decide(
            allowsEmptyStart: false,
            from old in RenameDetector.FindAbandoned(DatabaseState.From(_database.PublishedState), getDeclaredIds())
            from table in _tables
            where names.WasReplaced(new(table.Name, old.Name, DatabaseName))
            select new NameRecord(
                NameRelation.ReplacedName, DataPlace.Database, $"the table '{table.Name}' has started empty beside the undeclared table '{old.Name}', which has rows",
                $"{ConflictText.CopyOrAccept}, or remove '{old.Name}' with 'mosaik database drop'"));
    }

    private static bool IsKeyed(string label) => label.Split(' ', 2)[0] is "table" or "map";

    private void AddSighting((string Name, UniqueId Family) table, DataPlace place, string holder) => _sightings.TryAdd(table, new(
        _names.Contains(table) ? NameRelation.SameName : NameRelation.OtherSecret, place,
        $"the table '{table.Name}' would start empty, although {holder} has a standalone collection of that name",
        $"set TableOptions.Migration to TableMigration.From(\"{table.Name}\", ...) to copy the rows, or set TableOptions.AllowEmptyStart"));

    // A process that opens both uses the name twice on purpose.
    private IEnumerable<NameRecord> FindSightings(Catalog catalog) =>
        _sightings.Where(entry => catalog.FindTable(entry.Key.Name) is null).OrderBy(static entry => entry.Key.Family)
            .Select(entry => entry.Value with { IsOpen = Context.Definitions.IsOpen(entry.Key.Family) });

    private static SchemaProblem? Refuse(IEnumerable<NameRecord> records) => NameCore.Decide(allowsEmptyStart: false, records).Obstacle switch
    {
        null => null,
        { Fix: "" } search => new(SchemaProblemKind.Pending, search.Cause),
        var obstacle => new(SchemaProblemKind.Refused, obstacle.Cause, obstacle.Advice),
    };
}
