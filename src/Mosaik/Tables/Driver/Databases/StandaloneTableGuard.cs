using Mosaik.Collections.Driver;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// Keeps a new standalone table from starting empty while a database has, or may have, a table of that name
/// (docs/protocol/databases.md#protection-against-an-empty-table).
/// </summary>
internal sealed class StandaloneTableGuard(CollectionInstance table, string name, PeerMarks marks, Func<IEnumerable<CollectionInstance>> getDatabases) : IEmptyStartGuard
{
    private const string Fix = "set Migration to TableMigration.FromDatabase(...) to copy the rows, or set AllowEmptyStart";

    private readonly UniqueId _family = PeerMarks.GetFamily(name, table.Options.Secret);
    private volatile string? _peer; // outlasts the peer, because a rolling update stops every replica of the old release

    public bool IsContainer(string label) => label.Split(' ', 2)[0] == DatabaseKind.Instance.Name;

    public NameRecord DescribeContainer(DataPlace place, UniqueId family)
    {
        var definitions = table.Services.Groups.Context.Definitions;
        var groups = definitions.PeerDefinitionCache.Find(family);
        var cause = $"{(place == DataPlace.Disk ? "the data directory" : "the backup")} has a database that no running node has opened, and that may have a table of this name";
        return new(NameRelation.ClosedContainer, place, cause, $"open that database first, {Fix}")
        {
            IsOpen = definitions.IsOpen(family) || groups.Exists(static group => group.IsRunning && group.HasFlags(GroupStateFlags.Voter)),
        };
    }

    public IEnumerable<NameRecord> FindRecords()
    {
        if (marks.Contains(_family))
            yield break; // a process that opens both uses the name twice on purpose
        foreach (var database in getDatabases())
        {
            var (group, state) = (database.Group, DatabaseState.From(database.PublishedState));
            var relation = database.Options.Secret == table.Options.Secret ? NameRelation.SameName : NameRelation.OtherSecret;
            if (state.Catalog.ResolveTable(name) is { Access: not TableAccess.Filling } entry && state.FindTable(entry.Id)?.Items.Count > 0
                && !SchemaRegistry.Of(database).DeclaredIds.Contains(entry.Id))
                yield return new(relation, DataPlace.Database, "a database of this node has a table of this name", Fix);

            // The table does not wait for a database that does not exist yet, which may need the rollout to continue.
            if (!group.HasBeenOnline && (group.Quota.IsLoading || !group.LogPosition.Index.IsZero || group.When.Status.Current.Core.AwaitsBackup))
                yield return new(NameRelation.Unsearched, DataPlace.Database, "this node is checking whether one of its databases has a table of this name");
        }

        _peer ??= marks.FindPeers(_family).FirstOrDefault()?.ToString("N", null);
        if (_peer is { } peer)
            yield return new(NameRelation.SameName, DataPlace.Peer, $"{peer} has a table of this name in a database", Fix);
    }
}
