using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Aggregates producers and consumers into one view per stream. For nodes that send no status reports, the producers are taken from
/// discovery.
/// </summary>
internal static class StreamViewBuilder
{
    public static List<StreamView> Build(List<ObservedNode> nodes, NodeViewBuilder builder)
    {
        var views = nodes
            .SelectMany(static node => node.Entry.Streams.Concat(node.Samples.Newest?.Status.Streams.Select(static participant => participant.Id) ?? []).Distinct(), static (node, id) => (node, id))
            .GroupBy(static part => part.id, static part => part.node).OrderBy(static stream => stream.Key)
            .Select(stream => ViewOf(stream.Key, [.. stream], builder)).ToList();
        var distinct = NodeViewBuilder.Disambiguator(views.Select(static view => view.Name));
        return views.ConvertAll(view => view with { Name = distinct(view.Name, view.Id.ToString("S", null)) });
    }

    private static StreamView ViewOf(StreamId id, List<ObservedNode> nodes, NodeViewBuilder builder)
    {
        var (producers, consumers) = (ParticipantsOf(id, nodes, isProducer: true), ParticipantsOf(id, nodes, isProducer: false));
        var lastSamples = nodes.Select(static node => node.Samples.Newest).OfType<Sample>().ToList(); // includes unresponsive nodes
        var type = lastSamples.Select(s => (s.Stream(id, true) ?? s.Stream(id, false))?.Datum).FirstOrDefault(static datum => datum is not null) ?? "";
        var name = builder.NameOf(id, lastSamples.Select(s => (s.DetailsOf(id, true) ?? s.DetailsOf(id, false))?.Name));
        var lags = producers.SelectMany(participant => participant.Sample.DetailsOf(id, true)?.Consumers ?? [], static (participant, lag) => (participant.Sample.At, Lag: lag))
            .ToLookup(static reported => reported.Lag.Peer);
        var read = consumers.ToDictionary(static participant => participant.Node.Id, static participant => participant.RateOf(static f => f.Datums));
        return new StreamView(id, name.Length > 0 ? name : type)
        {
            Type = type,
            Producers = [.. nodes.Where(node => node.Entry.Streams.Contains(id)).Select(static node => node.Id)],
            Consumers = [.. read.Keys.Union(lags.Select(static lag => lag.Key)).Order().Select(peer => ViewOf(peer, read.GetValueOrDefault(peer), [.. lags[peer]], builder))],
            Subscriptions = NodeViewBuilder.SaturatingSum((producers.Count > 0 ? producers : consumers).Select(static participant => (long)participant.Status.Connected)),
            Rate = read.Values.Append(Sum(producers.Select(static participant => participant.RateOf(static f => f.Datums) / Math.Max(1, participant.Status.Connected)))).Max(),
            Sent = Sum(producers.Select(static participant => participant.RateOf(static f => f.Datums))),
            ReadRate = Sum(read.Values),
            Bytes = Sum(producers.Select(static participant => participant.RateOf(static f => f.Bytes))),
            Missed = NodeViewBuilder.SaturatingSum(producers.Select(static participant => participant.Status.Missed)),
        };
    }

    private static ConsumerView ViewOf(PeerId peer, double? read, List<(TimeSpan At, ConsumerDetails Lag)> reported, NodeViewBuilder builder)
    {
        var missing = reported.FindAll(static report => report.Lag.Missed > 0);
        return new ConsumerView(
            peer, read, NodeViewBuilder.SaturatingSum(reported.Select(static report => report.Lag.Behind)), NodeViewBuilder.SaturatingSum(reported.Select(static report => report.Lag.Missed)),
            missing.Count == 0
                ? null
                : (builder.ToWallClock(missing.Min(static report => report.At - report.Lag.TimeSinceFirstMiss)), builder.ToWallClock(missing.Max(static report => report.At - report.Lag.TimeSinceLastMiss))));
    }

    private static List<StreamParticipant> ParticipantsOf(StreamId id, List<ObservedNode> nodes, bool isProducer) =>
        [.. nodes.Select(node => node.Current is { } sample && sample.Stream(id, isProducer) is { } report ? new StreamParticipant(node, sample, report) : null).OfType<StreamParticipant>()];

    private static double? Sum(IEnumerable<double?> rates) => rates.Aggregate(default(double?), static (sum, rate) => rate is null ? sum : (sum ?? 0) + rate);

    private sealed record StreamParticipant(ObservedNode Node, Sample Sample, StreamFigures Status)
    {
        public double? RateOf(Func<StreamFigures, long> counter) =>
            Node.Samples.RateOf(sample => sample.Stream(Status.Id, Status.IsProducer) is { } participant ? counter(participant) : null);
    }
}
