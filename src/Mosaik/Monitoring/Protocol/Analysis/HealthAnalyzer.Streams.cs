using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Health rules for stream consumers that lose messages, because they are too slow or cannot deserialize them.
internal sealed partial class HealthAnalyzer
{
    /// <summary>A consumer that reads less than this fraction of a stream's rate is falling behind.</summary>
    private const double MinReadRatio = 0.8;

    private const double BusyCpuPercent = 90;

    /// <summary>How long a consumer counts as slow after it has missed a message.</summary>
    private static readonly TimeSpan RecentWindow = TimeSpan.FromSeconds(3);

    /// <summary>Replaces <see cref="RecentWindow"/> for a consumer that is still falling behind.</summary>
    private static readonly TimeSpan FallingBehindWindow = TimeSpan.FromMinutes(1);

    /// <summary>How long the status shows that a lag policy has dropped messages.</summary>
    private static readonly TimeSpan DroppedMessagesWindow = TimeSpan.FromMinutes(5);

    /// <summary>
    /// An event younger than this indicates an ongoing problem. Nodes repeat an event about once a minute while its problem persists.
    /// </summary>
    private static readonly TimeSpan OngoingEventAge = TimeSpan.FromSeconds(150);

    /// <summary>
    /// Finds consumers that miss messages because they are too slow. A consumer that was disconnected for lagging misses no further
    /// messages until its buffers fill up again. A low read rate keeps the problem visible during that interval.
    /// </summary>
    private void FindSlowConsumers()
    {
        var slowConsumers =
            from stream in _overview.Streams
            from consumer in stream.Consumers
            let timeSinceLastMiss = (_overview.At - consumer.LastMissPeriod?.Last) ?? TimeSpan.MaxValue
            let isFallingBehind = consumer.ReadRate < MinReadRatio * stream.Rate // false if either rate is unknown
            where timeSinceLastMiss < RecentWindow || (timeSinceLastMiss < FallingBehindWindow && isFallingBehind)
            where _nodes.ContainsKey(consumer.Node) && !IsUnresponsive(consumer.Node) // other rules report outages and broken paths
            where !stream.Producers.Any(producer => _brokenPaths.IsBrokenBetween(producer, consumer.Node))
            group (Stream: stream, Consumer: consumer) by consumer.Node;
        foreach (var node in slowConsumers)
        {
            var name = _overview.GetNodeName(node.Key);
            var (stream, consumer) = node.First();
            var cause = consumer.ReadRate is { } readRate && stream.Rate > readRate
                ? $"{name} reads about {Phrases.FormatRounded(readRate)} of {Phrases.FormatRounded(stream.Rate.Value)} messages per second."
                : $"{name} is further behind than its producer allows.";
            _problems.Add(new Problem(
                Level.Degraded,
                $"{name} is too slow for {Phrases.FormatQuotedList(node.Select(static entry => entry.Stream.Name))} and misses messages.",
                Phrases.JoinSentences(cause, _nodes[node.Key].CpuPercent > BusyCpuPercent ? "Its CPU is saturated." : ""),
                "Missed messages are not redelivered. Other consumers are not affected.",
                $"Speed up the consumer on {name}, or filter the stream with Criteria. If no message may be missed, use LagPolicy.SlowProducer.")
            {
                Since = node.Min(static entry => entry.Consumer.LastMissPeriod?.First),
                Nodes = [node.Key],
                Subjects = [.. node.Select(static entry => ((UniqueId)entry.Stream.Id, Level.Degraded))],
            });
        }
    }

    /// <summary>Reports recent losses that no other problem explains, because a burst is usually over before anyone asks for the status.</summary>
    private void FindDroppedMessages()
    {
        foreach (var stream in _overview.Streams.Where(stream => !HasReportedProblem(stream.Id)))
        {
            var consumers = stream.Consumers.Where(consumer => _overview.At - consumer.LastMissPeriod?.Last < DroppedMessagesWindow).ToList();
            if (consumers.Count == 0)
                continue;
            var nodes = consumers.ConvertAll(static consumer => consumer.Node);
            var missedCount = NodeViewBuilder.SaturatingSum(consumers.Select(static consumer => consumer.MissedCount));
            _problems.Add(new Problem(
                Level.Healthy,
                $"The lag policy of '{stream.Name}' has recently dropped messages.",
                $"{FormatNames(nodes)} fell behind, and {Phrases.Pluralize(nodes.Count, "has", "have")} missed {Phrases.FormatCount(missedCount, "message")} in total.",
                "Missed messages are not redelivered.",
                "Speed up the consumer, or raise BufferSize to absorb bursts. If no message may be missed, use LagPolicy.SlowProducer.")
            { Since = consumers.Min(static consumer => consumer.LastMissPeriod?.First), Nodes = nodes });
        }
    }

    /// <summary>Returns a sentence about the streams that unresponsive nodes have consumed, or an empty string if there are none.</summary>
    private string DescribeConsumedStreams(List<PeerId> nodes)
    {
        // Each member of a broadcast consumes it, so those streams would only hide the application's streams.
        var streams = _overview.Streams
            .Where(stream => !stream.Name.StartsWith("broadcast/", StringComparison.Ordinal) && stream.LostConsumers.Any(nodes.Contains)).ToList();
        return streams.Count == 0
            ? ""
            : $"{Phrases.Pluralize(nodes.Count, "It", "They")} consumed {Phrases.FormatQuotedList(streams.Select(static stream => stream.Name))}, "
                + (streams.Exists(static stream => stream.SharedSubscriptions.Count > 0)
                    ? "where a shared subscription gives the messages to its other members, and an ordinary consumer misses them."
                    : $"and {Phrases.Pluralize(nodes.Count, "misses", "miss")} the messages that are sent now.");
    }

    private void FindUndecodableMessages()
    {
        foreach (var item in GetRecentEvents(NodeEventKind.Undecodable, OngoingEventAge).DistinctBy(static item => item.Data.Subject))
        {
            // Consumers report this event. A consumer or producer that has restarted since may have been updated, so it is ignored.
            var consumers = item.Reporters.Where(node => HasRunSince(node, item)).ToList();
            if (consumers.Count == 0 || item.Data is not { Peer: { } producer, Subject: { } stream } || !HasRunSince(producer, item))
                continue;
            _problems.Add(new Problem(
                Level.Unhealthy,
                $"{FormatNames(consumers)} cannot deserialize messages of '{EventFormatter.GetSubjectName(_overview, item.Data)}'.",
                $"The messages from {_overview.GetNodeName(producer)} do not match the consumer's type.",
                "The consumer drops these messages.",
                "Use the same version of the type in the producer and the consumers. The consumer's log shows the mismatch (events 3013, 3016).")
            { Since = item.At, Nodes = consumers, Subjects = [(stream, Level.Unhealthy)] });
        }
    }

    private IEnumerable<EventView> GetRecentEvents(NodeEventKind kind, TimeSpan maxAge) =>
        _overview.Events.Where(item => item.Data.Kind == kind && _overview.At - item.At < maxAge);

    /// <summary>Whether a node has run without a restart since an event, with <see cref="RecentWindow"/> as the tolerance.</summary>
    private bool HasRunSince(PeerId node, EventView item) =>
        _nodes.GetValueOrDefault(node)?.Uptime is { } uptime && _overview.At - item.At <= uptime + RecentWindow;
}
