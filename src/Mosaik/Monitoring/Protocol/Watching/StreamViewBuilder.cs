using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>
/// Merges the nodes' status reports (samples) into one monitoring view per publish/subscribe stream. A node's discovery <c>Entry</c> lists
/// the streams that it produces, even if it sends no reports. In a report, <c>Datum</c> is the name of the message type, and <c>Datums</c>
/// is the message count. Rates are per second, and null while unknown.
/// </summary>
internal static class StreamViewBuilder
{
    public static List<StreamView> Build(List<ObservedNode> nodes, NodeViewBuilder builder)
    {
        var nodesByStream =
            from node in nodes
            from id in node.Entry.Streams.Union(node.Samples.Newest?.Report.Streams.Select(static status => status.Id) ?? [])
            group node by id;
        var lostNodes = nodes.FindAll(static node => node.View.State == NodeState.Unresponsive);
        var views = nodesByStream.OrderBy(static stream => stream.Key).Select(stream => BuildView(stream.Key, [.. stream], lostNodes, builder)).ToList();
        var makeUnique = NodeViewBuilder.CreateDisambiguator(views.Select(static view => view.Name));
        return views.ConvertAll(view => view with { Name = makeUnique(view.Name, view.Id.ToString("S", null)) });
    }

    private static StreamView BuildView(StreamId id, List<ObservedNode> nodes, List<ObservedNode> lostNodes, NodeViewBuilder builder)
    {
        var producers = GetParticipants(id, nodes, isProducer: true).ToList();
        var consumers = GetParticipants(id, nodes, isProducer: false).ToList();
        var lastSamples = nodes.Select(static node => node.Samples.Newest).OfType<StatusSample>().ToList(); // includes unresponsive nodes
        var statuses = lastSamples.Select(sample => sample.FindStream(id, isProducer: true) ?? sample.FindStream(id, isProducer: false));
        var details = lastSamples.Select(sample => sample.FindDetails(id, isProducer: true) ?? sample.FindDetails(id, isProducer: false));
        var type = statuses.OfType<StreamFigures>().FirstOrDefault()?.Datum ?? "";
        var name = builder.ResolveName(id, details.Select(static detail => detail?.Name));

        // A consumer reports its own read rate. Its lag (queued and missed messages) is reported by each of its producers.
        var readRates = consumers.ToDictionary(static consumer => consumer.Node.Id, static consumer => consumer.MessageRate);
        var lagReports =
            from producer in producers
            from lag in producer.Sample.FindDetails(id, isProducer: true)?.Consumers ?? []
            select (At: producer.Sample.ReceivedAt, Lag: lag);
        var lags = lagReports.ToLookup(static report => report.Lag.Peer);
        var consumerIds = readRates.Keys.Union(lags.Select(static reports => reports.Key)).Order();

        // A producer counts each message once per connected consumer, but only once for all members of a shared subscription.
        var publishRate = SumKnownRates(producers.Select(static producer => producer.MessageRate / Math.Max(1, producer.CopyCount)));

        // A producer has one subscription for each consumer, but consumers may select different producers.
        var connectedNodeCount = consumers.Count(static consumer => consumer.Status.Connected > 0);
        return new StreamView(id, name.Length > 0 ? name : type)
        {
            Type = type,
            Producers = [.. nodes.Where(node => node.Entry.Streams.Contains(id)).Select(static node => node.Id)],
            Consumers = [.. consumerIds.Select(peer => BuildConsumerView(peer, readRates.GetValueOrDefault(peer), [.. lags[peer]], builder))],
            SharedSubscriptions = SubscriptionView.Merge(producers.SelectMany(static producer => producer.SharedSubscriptions)),
            LostConsumers = [.. lostNodes.Where(node => lags.Contains(node.Id) || HasConsumed(node, id)).Select(static node => node.Id)],
            ConsumerCount = producers.Select(static producer => producer.Status.Connected).Append(connectedNodeCount).Max(),
            Rate = readRates.Values.Append(publishRate).Max(), // a read rate can be higher, because some producers may not report
            SendRate = SumKnownRates(producers.Select(static producer => producer.MessageRate)),
            ReadRate = SumKnownRates(readRates.Values),
            BytesPerSecond = SumKnownRates(producers.Select(static participant => participant.GetRate(static status => status.Bytes))),
            MissedCount = NodeViewBuilder.SaturatingSum(producers.Select(static participant => participant.Status.Missed)),
        };
    }

    // The entry also covers a node that failed before the monitoring started.
    private static bool HasConsumed(ObservedNode node, StreamId id) => node.Samples.Newest is { } sample
        ? sample.FindStream(id, isProducer: false) is not null
        : ConsumerList.Contains(node.Entry, id) || ConsumerList.Contains(node.Entry, ConsumerList.GetSelectiveId(id));

    private static ConsumerView BuildConsumerView(
        PeerId peer, double? readRate, List<(TimeSpan At, ConsumerDetails Lag)> reports, NodeViewBuilder builder)
    {
        var queuedCount = NodeViewBuilder.SaturatingSum(reports.Select(static report => report.Lag.QueuedCount));
        var missedCount = NodeViewBuilder.SaturatingSum(reports.Select(static report => report.Lag.MissedCount));
        var reportsWithMisses = reports.FindAll(static report => report.Lag.MissedCount > 0);
        if (reportsWithMisses.Count == 0)
            return new ConsumerView(peer, readRate, queuedCount, missedCount);
        var firstMissAt = builder.ToWallClock(reportsWithMisses.Min(static report => report.At - report.Lag.TimeSinceFirstMiss));
        var lastMissAt = builder.ToWallClock(reportsWithMisses.Max(static report => report.At - report.Lag.TimeSinceLastMiss));
        return new ConsumerView(peer, readRate, queuedCount, missedCount, (firstMissAt, lastMissAt));
    }

    // Returns only nodes that are responding, because the others have no CurrentSample.
    private static IEnumerable<StreamParticipant> GetParticipants(StreamId id, List<ObservedNode> nodes, bool isProducer)
    {
        foreach (var node in nodes)
        {
            if (node.CurrentSample is { } sample && sample.FindStream(id, isProducer) is { } status)
                yield return new StreamParticipant(node, sample, status);
        }
    }

    private static double? SumKnownRates(IEnumerable<double?> rates) =>
        rates.Aggregate(default(double?), static (sum, rate) => rate is null ? sum : (sum ?? 0) + rate);

    private sealed record StreamParticipant(ObservedNode Node, StatusSample Sample, StreamFigures Status)
    {
        public IEnumerable<SharedSubscriptionState> SharedSubscriptions =>
            Sample.Report.Details?.SharedSubscriptions.Where(subscription => subscription.Stream == Status.Id) ?? [];

        public long CopyCount => Status.Connected - SharedSubscriptions.Sum(static subscription => Math.Max(0, subscription.Members.Count - 1));

        public double? MessageRate => GetRate(static status => status.Datums);

        public double? GetRate(Func<StreamFigures, long> counter) =>
            Node.Samples.GetRate(sample => sample.FindStream(Status.Id, Status.IsProducer) is { } participant ? counter(participant) : null);
    }
}
