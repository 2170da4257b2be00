using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Aggregates producers and consumers into one view per stream. For nodes that send no status reports, the producers are taken from
/// discovery. In a report, <c>Datum</c> is the name of the message type, and <c>Datums</c> is the message count. A producer counts a
/// message once per consumer, so the stream's <c>Rate</c> divides by the number of connected consumers.
/// </summary>
internal static class StreamViewBuilder
{
    public static List<StreamView> Build(List<ObservedNode> nodes, NodeViewBuilder builder)
    {
        var views = nodes
            .SelectMany(static node => node.Entry.Streams.Concat(node.Samples.Newest?.Status.Streams.Select(static participant => participant.Id) ?? []).Distinct(), static (node, id) => (node, id))
            .GroupBy(static pair => pair.id, static pair => pair.node).OrderBy(static stream => stream.Key)
            .Select(stream => BuildView(stream.Key, [.. stream], builder)).ToList();
        var makeUnique = NodeViewBuilder.CreateDisambiguator(views.Select(static view => view.Name));
        return views.ConvertAll(view => view with { Name = makeUnique(view.Name, view.Id.ToString("S", null)) });
    }

    private static StreamView BuildView(StreamId id, List<ObservedNode> nodes, NodeViewBuilder builder)
    {
        var (producers, consumers) = (GetParticipants(id, nodes, isProducer: true), GetParticipants(id, nodes, isProducer: false));
        var lastSamples = nodes.Select(static node => node.Samples.Newest).OfType<StatusSample>().ToList(); // includes unresponsive nodes
        var type = lastSamples.Select(s => (s.FindStream(id, true) ?? s.FindStream(id, false))?.Datum).FirstOrDefault(static typeName => typeName is not null) ?? "";
        var name = builder.ResolveName(id, lastSamples.Select(s => (s.FindDetails(id, true) ?? s.FindDetails(id, false))?.Name));
        var lags = producers.SelectMany(participant => participant.Sample.FindDetails(id, true)?.Consumers ?? [], static (participant, lag) => (participant.Sample.ReceivedAt, Lag: lag))
            .ToLookup(static reportedLag => reportedLag.Lag.Peer);
        var readRate = consumers.ToDictionary(static participant => participant.Node.Id, static participant => participant.GetRate(static status => status.Datums));
        return new StreamView(id, name.Length > 0 ? name : type)
        {
            Type = type,
            Producers = [.. nodes.Where(node => node.Entry.Streams.Contains(id)).Select(static node => node.Id)],
            Consumers = [.. readRate.Keys.Union(lags.Select(static lag => lag.Key)).Order().Select(peer => BuildView(peer, readRate.GetValueOrDefault(peer), [.. lags[peer]], builder))],
            SubscriptionCount = NodeViewBuilder.SaturatingSum((producers.Count > 0 ? producers : consumers).Select(static participant => (long)participant.Status.Connected)),
            Rate = readRate.Values.Append(SumKnownRates(producers.Select(static participant => participant.GetRate(static status => status.Datums) / Math.Max(1, participant.Status.Connected)))).Max(),
            SendRate = SumKnownRates(producers.Select(static participant => participant.GetRate(static status => status.Datums))),
            ReadRate = SumKnownRates(readRate.Values),
            BytesPerSecond = SumKnownRates(producers.Select(static participant => participant.GetRate(static status => status.Bytes))),
            MissedCount = NodeViewBuilder.SaturatingSum(producers.Select(static participant => participant.Status.Missed)),
        };
    }

    private static ConsumerView BuildView(PeerId peer, double? readRate, List<(TimeSpan At, ConsumerDetails Lag)> reportedLag, NodeViewBuilder builder)
    {
        var reportsWithMisses = reportedLag.FindAll(static report => report.Lag.MissedCount > 0);
        return new ConsumerView(
            peer, readRate, NodeViewBuilder.SaturatingSum(reportedLag.Select(static report => report.Lag.QueuedCount)), NodeViewBuilder.SaturatingSum(reportedLag.Select(static report => report.Lag.MissedCount)),
            reportsWithMisses.Count == 0
                ? null
                : (builder.ToWallClock(reportsWithMisses.Min(static report => report.At - report.Lag.TimeSinceFirstMiss)), builder.ToWallClock(reportsWithMisses.Max(static report => report.At - report.Lag.TimeSinceLastMiss))));
    }

    private static List<StreamParticipant> GetParticipants(StreamId id, List<ObservedNode> nodes, bool isProducer) =>
        [.. nodes.Select(node => node.CurrentSample is { } sample && sample.FindStream(id, isProducer) is { } report ? new StreamParticipant(node, sample, report) : null).OfType<StreamParticipant>()];

    private static double? SumKnownRates(IEnumerable<double?> rates) => rates.Aggregate(default(double?), static (sum, rate) => rate is null ? sum : (sum ?? 0) + rate);

    private sealed record StreamParticipant(ObservedNode Node, StatusSample Sample, StreamFigures Status)
    {
        public double? GetRate(Func<StreamFigures, long> counter) =>
            Node.Samples.GetRate(sample => sample.FindStream(Status.Id, Status.IsProducer) is { } participant ? counter(participant) : null);
    }
}
