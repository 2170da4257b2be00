using System.Collections.Concurrent;
using Mosaik.Collections.Driver;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// Keeps a database from creating an empty table while a standalone table or map of that name exists on the disk, on a peer or in the backup
/// (docs/protocol/databases.md#protection-against-an-empty-table). Thread-safe.
/// </summary>
internal sealed class NewTableGuard(CollectionInstance database, DatabaseTableView[] tables)
{
    private readonly (string Name, UniqueId Family)[] _names =
    [
        .. from table in tables
           where table.Options is { Migration: null, AllowEmptyStart: false }
           from secret in new[] { database.Options.Secret, default(UniqueId?) }.Distinct()
           select (table.Name, PeerMarks.GetFamily(table.Name, secret)),
    ];

    // Where each family was seen. A sighting outlasts its peer, because a rolling update stops every replica of the old release.
    private readonly ConcurrentDictionary<(string Name, UniqueId Family), string> _sightings = [];
    private volatile bool _hasScannedDisk;

    private GroupsContext Context => database.Group.NodeContext;

    public async Task ScanDiskAsync()
    {
        if (!_hasScannedDisk && _names.Length > 0 && Context.DataDirectory is { } data)
        {
            await data.Workers.RunAsync(() =>
            {
                foreach (var (id, file) in data.GroupFiles.Find(file => IsKeyed(file.Label) && Array.Exists(_names, table => table.Name == file.Name)))
                {
                    // As for other collections, only the strict policy assumes that a name with another secret is not another tenant's.
                    var key = (file.Name ?? "", file.DefinitionFingerprint is { } family ? UniqueId.From(family) : PeerMarks.GetFamily(file.Name ?? "", database.Options.Secret));
                    if ((Context.Policy.IsStrict || _names.Contains(key)) && !Context.Definitions.IsOpen(key.Item2)
                        && file.History is not { AwaitsFirstWrite: true } && DirectoryScanner.HasEntries(data, id, file))
                        _sightings[key] = "the data directory";
                }
            }).ConfigureAwait(false);
        }

        _hasScannedDisk = true;
    }

    /// <summary>Like <see cref="Check"/>, but also searches the backup.</summary>
    public async Task<SchemaProblem?> CheckAsync(Catalog catalog, CancellationToken cancellationToken)
    {
        var missing = Array.FindAll(_names, table => catalog.FindTable(table.Name) is null);
        if (missing.Length == 0 || Check(catalog) is not null || database.Group.Driver.BackupPort is not { } backup)
            return Check(catalog);
        var (groups, error) = await backup.FindGroupsAsync([.. missing.Select(static table => table.Family)], cancellationToken).ConfigureAwait(false);
        foreach (var table in missing.Where(table => groups.Exists(group => group.Family == table.Family && IsKeyed(group.Label))))
            _sightings[table] = "the backup";
        return Check(catalog) ?? (error is null ? null : new(
            SchemaProblemKind.Refused, $"the backup could not be searched for an earlier table '{missing[0].Name}': {error}",
            "Restore access to the backup, or set TableOptions.AllowEmptyStart"));
    }

    /// <summary>Returns why the tables that the catalog lacks must not be created, or null.</summary>
    public SchemaProblem? Check(Catalog catalog)
    {
        foreach (var table in _names.Where(table => catalog.FindTable(table.Name) is null))
        {
            // A collection with a secret announces no description.
            var groups = Context.Definitions.PeerDefinitionCache.Find(table.Family);
            if (groups.Find(static group => group.HasFlags(GroupStateFlags.Bootstrapped) && (group.Description.Length == 0 || IsKeyed(group.Description))) is { } found)
                _sightings.TryAdd(table, $"{found.Peer:N}");
        }

        // A process that opens both uses the name twice on purpose.
        var (key, place) = _sightings.Where(entry => catalog.FindTable(entry.Key.Name) is null && !Context.Definitions.IsOpen(entry.Key.Family))
            .OrderBy(static entry => entry.Key.Family).FirstOrDefault();
        if (place is null)
            return _hasScannedDisk ? null : new(SchemaProblemKind.Pending, "this node is searching its data directory for standalone tables");
        return new(
            SchemaProblemKind.Refused, $"the table '{key.Name}' would start empty, although {place} has a standalone collection of that name",
            $"Set TableOptions.Migration to TableMigration.From(\"{key.Name}\", ...) to copy the rows, or set TableOptions.AllowEmptyStart");
    }

    private static bool IsKeyed(string label) => label.Split(' ', 2)[0] is "table" or "map";
}
