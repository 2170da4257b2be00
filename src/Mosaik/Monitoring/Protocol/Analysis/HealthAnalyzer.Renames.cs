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
        var streams = _overview.Streams.Where(stream => IsNamedAfterClass(stream) && !HasReportedProblem(stream.Id))
            .Select(stream => (View: stream, Nodes: stream.Producers.Union(stream.Consumers.Select(static c => c.Node)).Where(IsUp).ToList()))
            .Where(static stream => stream.Nodes.Count > 0).OrderBy(static stream => stream.Nodes.Count).Take(MaxRenameCandidates).ToList();
        var pairs =
            from first in streams.Index()
            from second in streams.Skip(first.Index + 1)
            where IsHub(first.Item.View) == IsHub(second.View) && !first.Item.Nodes.Intersect(second.Nodes).Any()
            where AreComplementary(first.Item.View, second.View) || AreComplementary(second.View, first.Item.View) || AreReplicas(first.Item.View, second.View)
            select (first.Item, second);
        foreach (var (first, second) in pairs.Take(1))
        {
            _problems.Add(new Problem(
                Level.Healthy,
                $"{first.View.Name} and {second.View.Name} may be one {(IsHub(first.View) ? "hub" : "message type")} under two names.",
                $"The first is open only on {FormatNames(first.Nodes)}, and the second only on {FormatNames(second.Nodes)}. Both are named after a class.",
                "If a release has renamed or moved that class, these nodes do not receive each other's messages.",
                "Give the renamed class its previous name, as in [WireName(\"Shop::Order\")], or update all nodes.")
            { Nodes = [.. first.Nodes, .. second.Nodes] });
        }

        static bool AreComplementary(StreamView consumedStream, StreamView producedStream) => consumedStream.Producers.Count == 0 && producedStream.Consumers.Count == 0;
    }

    /// <summary>Whether the producers of two streams look like replicas of one service.</summary>
    private bool AreReplicas(StreamView first, StreamView second) => first.Producers is [var firstProducer, ..] && second.Producers is [var secondProducer, ..] && IsUp(firstProducer) && IsUp(secondProducer)
        && (IsHub(first) || (Consumes(first, firstProducer) && Consumes(second, secondProducer)))
        && _nodes[firstProducer].Tags.SequenceEqual(_nodes[secondProducer].Tags) && _overview.Groups.All(group => IsMember(group, firstProducer) == IsMember(group, secondProducer));

    private static bool Consumes(StreamView stream, PeerId node) => stream.Consumers.Any(consumer => consumer.Node == node);
}
