using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Collects the configuration faults and suspended groups that nodes report, and detects sets of nodes that have not discovered each other.
/// </summary>
internal static class ConfigurationViewBuilder
{
    /// <summary>The time that a node is allowed for discovering its peers after startup, before it is reported as a separate cluster.</summary>
    private static readonly TimeSpan JoinGracePeriod = TimeSpan.FromSeconds(10);

    /// <summary>Returns the faults in the latest reports. Unknown fault kinds from newer Mosaik versions are skipped.</summary>
    public static List<FaultView> BuildFaults(IEnumerable<StatusSample> reports, NodeViewBuilder builder) =>
    [
        .. from report in reports
           from fault in report.Report.Details?.Configuration?.Faults ?? []
           where Enum.IsDefined(fault.Kind)
           let age = report.Report.Uptime > fault.FirstSeenAt ? report.Report.Uptime - fault.FirstSeenAt : TimeSpan.Zero
           select new FaultView(report.Report.Peer, fault, builder.ToWallClock(report.ReceivedAt - age)),
    ];

    public static List<SuspensionView> BuildSuspensions(List<ObservedNode> nodes, NodeViewBuilder builder) =>
    [
        .. from node in nodes
           from suspendedGroup in node.CurrentSample?.Report.Details?.Configuration?.SuspendedGroups ?? []
           let name = builder.ResolveName(suspendedGroup.Store, [suspendedGroup.Name])
           select new SuspensionView(node.Id, name.Length > 0 ? name : $"{suspendedGroup.Id:S}", suspendedGroup),
    ];

    /// <summary>
    /// Groups the responsive nodes into connected components (clusters). Two nodes are connected if either node's peer catalog lists the
    /// other node. Returns the clusters, largest first, or an empty list if all nodes form a single cluster.
    /// </summary>
    public static List<IReadOnlyList<PeerId>> FindClusters(List<ObservedNode> nodes, IReadOnlyList<RemoteCatalog> catalogs, TimeSpan now)
    {
        var responsiveNodes = nodes.Where(static node => node.View.State != NodeState.Unresponsive);
        var uptimeByNode = responsiveNodes.ToDictionary(static node => node.Id, static node => node.View.Uptime);
        var clusters = new List<(HashSet<PeerId> Nodes, bool IsPastGracePeriod)>();
        foreach (var catalog in catalogs.Where(catalog => uptimeByNode.ContainsKey(catalog.Owner)))
        {
            var members = catalog.ListedPeers.Append(catalog.Owner).Where(uptimeByNode.ContainsKey).ToHashSet();
            var uptimeWhenRead = uptimeByNode[catalog.Owner] - (now - catalog.ReadAt);
            var isPastGracePeriod = uptimeWhenRead >= JoinGracePeriod; // false if the uptime is unknown
            foreach (var overlappingCluster in clusters.FindAll(cluster => cluster.Nodes.Overlaps(members)))
            {
                clusters.Remove(overlappingCluster);
                members.UnionWith(overlappingCluster.Nodes);
                isPastGracePeriod |= overlappingCluster.IsPastGracePeriod;
            }

            clusters.Add((members, isPastGracePeriod));
        }

        clusters.RemoveAll(static cluster => !cluster.IsPastGracePeriod);
        if (clusters.Count < 2)
            return [];
        var idsPerCluster = clusters.Select(static cluster => cluster.Nodes.Order().ToList());
        return [.. idsPerCluster.OrderByDescending(static ids => ids.Count).ThenBy(static ids => ids[0])];
    }
}
