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

    public string? DescribeUnopened(string place, UniqueId family)
    {
        var definitions = table.Services.Groups.Context.Definitions;
        var groups = definitions.PeerDefinitionCache.Find(family);
        return definitions.IsOpen(family) || groups.Exists(static group => group.IsRunning && group.HasFlags(GroupStateFlags.Voter))
            ? null
            : $"{place} has a database that no running node has opened, and that may have a table of this name; open that database first, {Fix}";
    }

    public string? FindObstacle()
    {
        if (marks.Contains(_family))
            return null; // a process that opens both uses the name twice on purpose
        foreach (var database in getDatabases().Where(database => database.Options.Secret == table.Options.Secret || database.Group.NodeContext.Policy.IsStrict))
        {
            var (group, state) = (database.Group, DatabaseState.From(database.PublishedState));
            if (state.Catalog.FindTable(name) is { Access: not TableAccess.Filling } entry && state.FindTable(entry.Id)?.Items.Count > 0
                && !TableDriver.Of(database).Schemas!.DeclaredIds.Contains(entry.Id)) // a database always has a registry
                return $"a database of this node has a table of this name; {Fix}";

            // A database that does not exist yet may need the rollout to continue, so the table must not wait for it.
            if (!group.HasBeenOnline && (group.Quota.IsLoading || !group.LogPosition.Index.IsZero || group.When.Status.Current.Core.AwaitsBackup))
                return "this node is checking whether one of its databases has a table of this name";
        }

        _peer ??= marks.FindPeers(_family).FirstOrDefault()?.ToString("N", null);
        return _peer is { } peer ? $"{peer} has a table of this name in a database; {Fix}" : null;
    }
}
