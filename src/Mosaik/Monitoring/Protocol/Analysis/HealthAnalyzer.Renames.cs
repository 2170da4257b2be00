using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Rules that detect a renamed class. By default, streams and SignalR hubs are named after a class, so renaming the class splits the old and
// new nodes across two streams.
internal sealed partial class HealthAnalyzer
{
    /// <summary>The maximum number of streams to examine, which limits the cost of comparing every pair.</summary>
    private const int MaxRenameCandidates = 64;

    private static bool IsHub(StreamView stream) => stream.Name.StartsWith("broadcast/signalr/", StringComparison.Ordinal);

    private static bool IsNamedAfterClass(StreamView stream) => IsHub(stream) || (stream.Type.Length > 0 && !stream.Name.Contains('/', StringComparison.Ordinal)
        && (stream.Name.Contains("::", StringComparison.Ordinal) || stream.Name.StartsWith(stream.Type, StringComparison.Ordinal)));

    /// <summary>
    /// Finds two streams that appear to be the same stream before and after a rename. The finding is only a notice, because unrelated
    /// streams can match the same pattern.
    /// </summary>
    private void FindRenamedStreams()
    {
        var streams = _overview.Streams.Where(stream => IsNamedAfterClass(stream) && !IsExplained(stream.Id))
            .Select(stream => (View: stream, Nodes: stream.Producers.Union(stream.Consumers.Select(static c => c.Node)).Where(IsUp).ToList()))
            .Where(static stream => stream.Nodes.Count > 0).OrderBy(static stream => stream.Nodes.Count).Take(MaxRenameCandidates).ToList();
        var pairs =
            from one in streams.Index()
            from other in streams.Skip(one.Index + 1)
            where IsHub(one.Item.View) == IsHub(other.View) && !one.Item.Nodes.Intersect(other.Nodes).Any()
            where AreComplementary(one.Item.View, other.View) || AreComplementary(other.View, one.Item.View) || AreReplicas(one.Item.View, other.View)
            select (one.Item, other);
        foreach (var (one, other) in pairs.Take(1))
        {
            _problems.Add(new Problem(
                Level.Healthy,
                $"{one.View.Name} and {other.View.Name} may be one {(IsHub(one.View) ? "hub" : "message type")} under two names.",
                $"The first is open only on {NamesOf(one.Nodes)}, and the second only on {NamesOf(other.Nodes)}. Both are named after a class.",
                "If a release has renamed or moved that class, these nodes do not receive each other's messages.",
                "Give the renamed class its previous name, as in [WireName(\"Shop::Order\")], or update all nodes.")
            { Nodes = [.. one.Nodes, .. other.Nodes] });
        }

        static bool AreComplementary(StreamView consumed, StreamView produced) => consumed.Producers.Count == 0 && produced.Consumers.Count == 0;
    }

    /// <summary>Whether the producers of two streams look like replicas of one service.</summary>
    private bool AreReplicas(StreamView one, StreamView other) => one.Producers is [var a, ..] && other.Producers is [var b, ..] && IsUp(a) && IsUp(b)
        && (IsHub(one) || (Consumes(one, a) && Consumes(other, b)))
        && _nodes[a].Tags.SequenceEqual(_nodes[b].Tags) && _overview.Groups.All(group => IsMember(group, a) == IsMember(group, b));

    private static bool Consumes(StreamView stream, PeerId node) => stream.Consumers.Any(consumer => consumer.Node == node);
}
