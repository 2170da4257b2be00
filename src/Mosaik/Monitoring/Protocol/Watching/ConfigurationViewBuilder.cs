using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Collects the configuration faults and suspended groups that nodes report, and detects sets of nodes that have not discovered each other.
/// </summary>
internal static class ConfigurationViewBuilder
{
    /// <summary>The time that a node is allowed for discovering its peers after startup, before it is reported as a separate cluster.</summary>
    private static readonly TimeSpan TimeToJoin = TimeSpan.FromSeconds(10);

    /// <summary>Returns the faults in the latest reports. Unknown fault kinds from newer Mosaik versions are skipped.</summary>
    public static List<FaultView> Faults(IEnumerable<Sample> reports, NodeViewBuilder builder) =>
    [
        .. from report in reports
           from fault in report.Status.Details?.Configuration?.Faults ?? []
           where Enum.IsDefined(fault.Kind)
           let age = report.Status.Uptime > fault.FirstAt ? report.Status.Uptime - fault.FirstAt : TimeSpan.Zero
           select new FaultView(report.Status.Peer, fault, builder.ToWallClock(report.At - age)),
    ];

    public static List<SuspensionView> Suspensions(List<ObservedNode> nodes, NodeViewBuilder builder) =>
    [
        .. from node in nodes
           from suspended in node.Current?.Status.Details?.Configuration?.Suspended ?? []
           let name = builder.NameOf(suspended.Store, [suspended.Name])
           select new SuspensionView(node.Id, name.Length > 0 ? name : $"{suspended.Id:S}", suspended),
    ];

    /// <summary>
    /// Groups the responsive nodes into connected components (clusters). Two nodes are connected if either node's peer catalog lists the
    /// other node. Returns the clusters, largest first, or an empty list if all nodes form a single cluster.
    /// </summary>
    public static List<IReadOnlyList<PeerId>> Clusters(List<ObservedNode> nodes, IReadOnlyList<RemoteCatalog> catalogs, TimeSpan now)
    {
        var running = nodes.Where(static node => node.View.State != NodeState.Unresponsive).ToDictionary(static node => node.Id, static node => node.View.Uptime);
        var clusters = new List<(HashSet<PeerId> Nodes, bool IsPastGracePeriod)>();
        foreach (var catalog in catalogs.Where(catalog => running.ContainsKey(catalog.Owner)))
        {
            var members = catalog.Listed.Append(catalog.Owner).Where(running.ContainsKey).ToHashSet();
            var hadTime = running[catalog.Owner] - (now - catalog.ReadAt) >= TimeToJoin;
            foreach (var overlapping in clusters.FindAll(cluster => cluster.Nodes.Overlaps(members)))
            {
                clusters.Remove(overlapping);
                members.UnionWith(overlapping.Nodes);
                hadTime |= overlapping.IsPastGracePeriod;
            }

            clusters.Add((members, hadTime));
        }

        clusters.RemoveAll(static cluster => !cluster.IsPastGracePeriod);
        return clusters.Count < 2 ? [] : [.. clusters.Select(static cluster => cluster.Nodes.Order().ToList()).OrderByDescending(static cluster => cluster.Count).ThenBy(static cluster => cluster[0])];
    }
}
