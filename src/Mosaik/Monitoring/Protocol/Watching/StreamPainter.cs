using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Aggregates producers and consumers into one view per stream. Peer entries supply the producers on nodes that report no status.
/// </summary>
internal static class StreamPainter
{
    public static List<StreamView> Paint(List<Seen> nodes, Painter painter)
    {
        var views = nodes
            .SelectMany(static node => node.Entry.Streams.Concat(node.Samples.Newest?.Figures.Streams.Select(static end => end.Id) ?? []).Distinct(), static (node, id) => (node, id))
            .GroupBy(static part => part.id, static part => part.node).OrderBy(static stream => stream.Key)
            .Select(stream => ViewOf(stream.Key, [.. stream], painter)).ToList();
        var distinct = Painter.Distinct(views.Select(static view => view.Name));
        return views.ConvertAll(view => view with { Name = distinct(view.Name, view.Id.ToString("S", null)) });
    }

    private static StreamView ViewOf(StreamId id, List<Seen> nodes, Painter painter)
    {
        var (producers, consumers) = (EndsOf(id, nodes, isProducer: true), EndsOf(id, nodes, isProducer: false));
        var ever = nodes.Select(static node => node.Samples.Newest).OfType<Sample>().ToList(); // includes nodes that are down, for names
        var type = ever.Select(s => (s.Stream(id, true) ?? s.Stream(id, false))?.Datum).FirstOrDefault(static datum => datum is not null) ?? "";
        var name = painter.NameOf(id, ever.Select(s => (s.DetailsOf(id, true) ?? s.DetailsOf(id, false))?.Name));
        var lags = producers.SelectMany(end => end.Sample.DetailsOf(id, true)?.Consumers ?? [], static (end, lag) => (end.Sample.At, Lag: lag))
            .ToLookup(static told => told.Lag.Peer);
        var taken = consumers.ToDictionary(static end => end.Node.Id, static end => end.RateOf(static f => f.Datums));
        return new StreamView(id, name.Length > 0 ? name : type)
        {
            Type = type,
            Producers = [.. nodes.Where(node => node.Entry.Streams.Contains(id)).Select(static node => node.Id)],
            Consumers = [.. taken.Keys.Union(lags.Select(static lag => lag.Key)).Order().Select(peer => ViewOf(peer, taken.GetValueOrDefault(peer), [.. lags[peer]], painter))],
            Subscriptions = Painter.TotalOf((producers.Count > 0 ? producers : consumers).Select(static end => (long)end.Figures.Connected)),
            Rate = taken.Values.Append(Sum(producers.Select(static end => end.RateOf(static f => f.Datums) / Math.Max(1, end.Figures.Connected)))).Max(),
            Sent = Sum(producers.Select(static end => end.RateOf(static f => f.Datums))),
            Taken = Sum(taken.Values),
            Bytes = Sum(producers.Select(static end => end.RateOf(static f => f.Bytes))),
            Missed = Painter.TotalOf(producers.Select(static end => end.Figures.Missed)),
        };
    }

    private static ConsumerView ViewOf(PeerId peer, double? taken, List<(TimeSpan At, ConsumerDetails Lag)> told, Painter painter)
    {
        var missing = told.FindAll(static one => one.Lag.Missed > 0);
        return new ConsumerView(
            peer, taken, Painter.TotalOf(told.Select(static one => one.Lag.Behind)), Painter.TotalOf(told.Select(static one => one.Lag.Missed)),
            missing.Count == 0
                ? null
                : (painter.ClockAt(missing.Min(static one => one.At - one.Lag.MissingFor)), painter.ClockAt(missing.Max(static one => one.At - one.Lag.MissedAgo))));
    }

    private static List<End> EndsOf(StreamId id, List<Seen> nodes, bool isProducer) =>
        [.. nodes.Select(node => node.Current is { } sample && sample.Stream(id, isProducer) is { } figures ? new End(node, sample, figures) : null).OfType<End>()];

    private static double? Sum(IEnumerable<double?> rates) => rates.Aggregate(default(double?), static (sum, rate) => rate is null ? sum : (sum ?? 0) + rate);

    private sealed record End(Seen Node, Sample Sample, StreamFigures Figures)
    {
        public double? RateOf(Func<StreamFigures, long> counter) =>
            Node.Samples.RateOf(sample => sample.Stream(Figures.Id, Figures.IsProducer) is { } end ? counter(end) : null);
    }
}
