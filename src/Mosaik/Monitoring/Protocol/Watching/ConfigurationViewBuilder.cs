using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>Collects what the nodes report about their configuration, and finds the nodes that do not know each other.</summary>
internal static class ConfigurationViewBuilder
{
    /// <summary>A node that started more recently may still be looking for its peers.</summary>
    private static readonly TimeSpan TimeToJoin = TimeSpan.FromSeconds(10);

    /// <summary>The faults in the latest reports. Kinds that a later version has added are skipped.</summary>
    public static List<FaultView> Faults(IEnumerable<Sample> reports, NodeViewBuilder builder) =>
    [
        .. from report in reports
           from fault in report.Status.Details?.Configuration?.Faults ?? []
           where Enum.IsDefined(fault.Kind)
           let age = report.Status.Uptime > fault.FirstAt ? report.Status.Uptime - fault.FirstAt : TimeSpan.Zero
           select new FaultView(report.Status.Peer, fault, builder.ClockAt(report.At - age)),
    ];

    public static List<SuspensionView> Suspensions(List<ObservedNode> nodes, NodeViewBuilder builder) =>
    [
        .. from node in nodes
           from suspended in node.Current?.Status.Details?.Configuration?.Suspended ?? []
           let name = builder.NameOf(suspended.Store, [suspended.Name])
           select new SuspensionView(node.Id, name.Length > 0 ? name : $"{suspended.Id:S}", suspended),
    ];

    /// <summary>
    /// Divides the nodes that answer into clusters: two nodes are in the same cluster if one lists the other, directly or through other
    /// nodes. Returns the clusters, the largest first, or none if there is only one.
    /// </summary>
    public static List<IReadOnlyList<PeerId>> Clusters(List<ObservedNode> nodes, IReadOnlyList<RemoteCatalog> catalogs, TimeSpan now)
    {
        var running = nodes.Where(static node => node.View.State != NodeState.Unresponsive).ToDictionary(static node => node.Id, static node => node.View.Uptime);
        var clusters = new List<(HashSet<PeerId> Nodes, bool HadTime)>();
        foreach (var catalog in catalogs.Where(catalog => running.ContainsKey(catalog.Owner)))
        {
            var members = catalog.Listed.Append(catalog.Owner).Where(running.ContainsKey).ToHashSet();
            var hadTime = running[catalog.Owner] - (now - catalog.ReadAt) >= TimeToJoin;
            foreach (var overlapping in clusters.FindAll(cluster => cluster.Nodes.Overlaps(members)))
            {
                clusters.Remove(overlapping);
                members.UnionWith(overlapping.Nodes);
                hadTime |= overlapping.HadTime;
            }

            clusters.Add((members, hadTime));
        }

        clusters.RemoveAll(static cluster => !cluster.HadTime);
        return clusters.Count < 2 ? [] : [.. clusters.Select(static cluster => cluster.Nodes.Order().ToList()).OrderByDescending(static cluster => cluster.Count).ThenBy(static cluster => cluster[0])];
    }
}
