using Mosaik.Cli.Commands;
using Mosaik.Cli.Databases;
using Mosaik.Cli.DataDirectories;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli.Cluster;

/// <summary>
/// Finds the running nodes of a network and queries their quorum-based groups, for the commands that repair, restore or export them.
/// </summary>
/// <remarks>Changing a protected group needs a credential: the secret for a collection, or the group key for any other group.</remarks>
internal sealed class ClusterSession(CommandContext context, TimeSpan defaultTimeout, UniqueId? collectionSecret, GroupKey? groupKey) : IAsyncDisposable
{
    private readonly Watcher _watcher = context.Network.Monitor.CreateWatcher(new WatchSettings { Interval = TimeSpan.FromMilliseconds(200) });
    private PeerId[] _unresponsiveNodes = [];

    public CommandContext Context => context;

    /// <summary>The nodes that were running during the last call to <see cref="QueryMembersAsync"/>.</summary>
    public PeerId[] RunningNodes { get; private set; } = [];

    /// <summary>Whether the groups without a quorum are queried too. Nodes that cannot compare states then report no groups.</summary>
    public bool IncludesAllGroups { get; set; }

    public ClusterClient Client => field ??= new ClusterClient(context.Network.Local, FindGroupKey);

    public string GetNodeName(PeerId peer) => _watcher.Overview.GetNodeName(peer);

    /// <summary>Whether <paramref name="text"/> is the peer's name, or a prefix of the peer's id with at least six digits.</summary>
    public bool MatchesNameOrId(PeerId peer, string text) =>
        GetNodeName(peer) == text || (text.Length >= 6 && $"{peer}".StartsWith(text, StringComparison.OrdinalIgnoreCase));

    /// <summary>
    /// Queries all running nodes and returns their member reports, one array per group. <paramref name="group"/> filters the groups by name
    /// or id; null selects all groups.
    /// </summary>
    public async Task<List<MemberReport[]>> QueryMembersAsync(string? group, CancellationToken cancellation)
    {
        var overview = await WatchOptions.WaitForOverviewAsync(context, _watcher, defaultTimeout, cancellation);
        var runningPeers = overview.Nodes.Where(peer => peer.State != NodeState.Unresponsive && peer.Id != context.Network.Local.Id);
        RunningNodes = [.. runningPeers.Select(static peer => peer.Id)];
        var responses = await Task.WhenAll(RunningNodes.Select(TryQueryNodeAsync));
        _unresponsiveNodes = [.. RunningNodes.Where((_, i) => responses[i] is null)];
        if (_unresponsiveNodes.Length == RunningNodes.Length)
            throw new ToolException("no node has answered; the nodes must be reachable, run a version with 'mosaik cluster', and have SharesStatus enabled");
        var groups = responses.SelectMany(static response => response ?? []).GroupBy(static member => member.Group)
            .Where(IsSelected)
            .Select(static members => members.ToArray()).OrderBy(static members => members[0].DisplayName, StringComparer.Ordinal).ToList();
        if (groups.Count == 0 && group is { } table && TablePath.Parse(table) is { } path
            && responses.SelectMany(static response => response ?? []).Any(member => IsDatabase(member, path)))
        {
            throw new ToolException(
                $"'{path.Database}' is a database, and this command applies to all of its tables together; pass '{path.Database}', or restore the rows of one table "
                + $"with 'mosaik backup export --to TIME {CommandAdvice.FormatArguments("URL", table, "FILE")}' "
                + $"and 'mosaik table import --only-missing {CommandAdvice.FormatArguments(table, "FILE")}'");
        }

        if (groups.Count == 0 && group is not null)
            throw new ToolException($"no running node has a group '{group}'{(IncludesAllGroups ? "" : " with the safety mode Majority or Strict")}");
        return groups;

        bool IsSelected(IGrouping<GroupId, MemberReport> members) => group is null || GroupIdPrefix.Matches(members.Key, group) || members.Any(member => HasName(member, group));

        async Task<List<MemberReport>?> TryQueryNodeAsync(PeerId peer)
        {
            try
            {
                return await Client.ListGroupsAsync(peer, IncludesAllGroups ? ClusterOperation.ListAllGroups : ClusterOperation.ListGroups, cancellation);
            }
            catch (Exception error) when (error is LinkException or MosaikTimeoutException)
            {
                return null; // FindBlocker later names this node as the reason why its groups cannot be changed
            }
        }
    }

    /// <summary>Returns the database and the table that a name denotes, or null if the name belongs to a group or to nothing.</summary>
    public async Task<TablePath?> FindTableAsync(string name, CancellationToken cancellation)
    {
        if (TablePath.Parse(name) is not { } path)
            return null;
        var members = (await QueryMembersAsync(group: null, cancellation)).SelectMany(static group => group).ToList();
        return !members.Exists(member => HasName(member, name)) && members.Exists(member => IsDatabase(member, path)) ? path : null;
    }

    /// <summary>Polls until the member reports of every listed group satisfy <paramref name="isDone"/>. Returns false on timeout.</summary>
    public Task<bool> WaitUntilAsync(List<GroupId> groups, Func<MemberReport[], bool> isDone, CancellationToken cancellation) =>
        WaitUntilAsync(groups, isDone, defaultTimeout, cancellation);

    public async Task<bool> WaitUntilAsync(List<GroupId> groups, Func<MemberReport[], bool> isDone, TimeSpan timeout, CancellationToken cancellation)
    {
        var startedAt = TimeProvider.System.GetTimestamp();
        while (true)
        {
            var reportsByGroup = await QueryMembersAsync(group: null, cancellation);
            if (reportsByGroup.Count(members => groups.Contains(members[0].Group) && isDone(members)) >= groups.Count)
                return true;
            if (TimeProvider.System.GetElapsedTime(startedAt) > timeout)
                return false;
            await _watcher.WaitForNextAsync(cancellation);
        }
    }

    /// <summary>Returns the reason why the member's group must not be changed, or null if the change is allowed.</summary>
    public string? FindBlocker(MemberReport member)
    {
        if (member.HasFlag(MemberReportFlags.NeedsTicket))
            return "it admits only nodes with a ticket, so stop its members and use 'mosaik group recover'";
        if (member.KeyFingerprint is not null && FindGroupKey(member) is null)
            return "its secret is missing or wrong; pass --collection-secret-file or --group-key-file";

        // A running member that did not respond makes the change unsafe, because it may be part of a quorum or hold newer writes.
        if (context.Network.Local.Faults.UnsupportedPeer is { } refused)
            return $"the node {refused.Target} {ContactFault.ReleaseCause}; upgrade that node, or stop it";
        var groupPeers = context.Network.Discovery.Catalog.PeersOf(member.Group);
        if (groupPeers.FirstOrDefault(peer => _unresponsiveNodes.Contains(peer.Id)) is not { } unresponsivePeer)
            return null;
        return $"its member {GetNodeName(unresponsivePeer.Id)} is running, but is unreachable or has SharesStatus disabled; correct that, or stop it";
    }

    public ValueTask DisposeAsync() => _watcher.DisposeAsync();

    // Store is the id that is derived from a collection's name.
    private static bool HasName(MemberReport member, string name) => member.Name == name || member.Store == StoreId.From(name);

    private static bool IsDatabase(MemberReport member, TablePath path) =>
        member.HasFlag(MemberReportFlags.IsDatabase) && (HasName(member, path.Database) || GroupIdPrefix.Matches(member.Group, path.Database));

    /// <summary>Returns whichever credential from the command line matches the key fingerprint that the member reports, or null.</summary>
    private GroupKey? FindGroupKey(MemberReport member) => Array.Find<GroupKey?>(
        [GroupKey.FromName(member.Store, collectionSecret), groupKey],
        key => key is not null && MemberReport.ComputeFingerprint(key) == member.KeyFingerprint);
}
