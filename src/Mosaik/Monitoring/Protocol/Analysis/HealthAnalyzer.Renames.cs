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

    private static bool IsNamedAfterClass(StreamView stream)
    {
        if (IsHub(stream))
            return true;
        if (stream.Type.Length == 0 || stream.Name.Contains('/', StringComparison.Ordinal))
            return false;

        // A name that is derived from a class looks like "Shop::Order" or "Order".
        return stream.Name.Contains("::", StringComparison.Ordinal) || stream.Name.StartsWith(stream.Type, StringComparison.Ordinal);
    }

    /// <summary>
    /// Looks for two streams that have no node in common, and that either complement each other (one lacks producers, the other lacks
    /// consumers) or run on replicas of one service. The result is only a notice (Level.Healthy), because unrelated streams can match too.
    /// </summary>
    private void FindRenamedStreams()
    {
        var streams = _overview.Streams
            .Where(stream => IsNamedAfterClass(stream) && !HasReportedProblem(stream.Id))
            .Select(stream => (View: stream, Nodes: GetRunningNodes(stream)))
            .Where(static stream => stream.Nodes.Count > 0)
            .OrderBy(static stream => stream.Nodes.Count)
            .Take(MaxRenameCandidates).ToList();
        var pairs =
            from index in Enumerable.Range(0, streams.Count)
            let first = streams[index]
            from second in streams.Skip(index + 1)
            where IsHub(first.View) == IsHub(second.View) && !first.Nodes.Intersect(second.Nodes).Any()
            where AreComplementary(first.View, second.View) || AreComplementary(second.View, first.View) || AreReplicas(first.View, second.View)
            select (first, second);
        foreach (var (first, second) in pairs.Take(1)) // reports only the first matching pair
        {
            _problems.Add(new Problem(
                Level.Healthy,
                $"'{first.View.Name}' and '{second.View.Name}' may be one {(IsHub(first.View) ? "hub" : "message type")} under two names.",
                $"The first is open only on {FormatNames(first.Nodes)}, and the second only on {FormatNames(second.Nodes)}. "
                + "Both are named after a class.",
                "If a release has renamed or moved that class, these nodes do not receive each other's messages.",
                "Give the renamed class its previous name, as in [WireName(\"Shop::Order\")], or update all nodes.")
            { Nodes = [.. first.Nodes, .. second.Nodes] });
        }

        List<PeerId> GetRunningNodes(StreamView view) => [.. view.Producers.Union(view.Consumers.Select(static c => c.Node)).Where(IsUp)];

        static bool AreComplementary(StreamView consumed, StreamView produced) => consumed.Producers.Count == 0 && produced.Consumers.Count == 0;
    }

    /// <summary>Whether the producers look like replicas: each also consumes its stream, and they have the same tags and groups.</summary>
    private bool AreReplicas(StreamView first, StreamView second)
    {
        if (first.Producers is not [var firstProducer, ..] || second.Producers is not [var secondProducer, ..])
            return false;
        if (!IsUp(firstProducer) || !IsUp(secondProducer))
            return false;
        var consumeOwnStreams = IsHub(first) || (Consumes(first, firstProducer) && Consumes(second, secondProducer));
        return consumeOwnStreams
            && _nodes[firstProducer].Tags.SequenceEqual(_nodes[secondProducer].Tags)
            && _overview.Groups.All(group => IsMember(group, firstProducer) == IsMember(group, secondProducer));
    }

    private static bool Consumes(StreamView stream, PeerId node) => stream.Consumers.Any(consumer => consumer.Node == node);
}
