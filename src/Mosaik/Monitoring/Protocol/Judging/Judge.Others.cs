using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

// Rules for consumers that lose messages.
internal sealed partial class Judge
{
    /// <summary>A consumer that reads less than this fraction of a stream's rate is falling behind.</summary>
    private const double KeepingUp = 0.8;

    private const double BusyProcessor = 90;

    private static readonly TimeSpan JustNow = TimeSpan.FromSeconds(3), BetweenMisses = TimeSpan.FromMinutes(1);

    /// <summary>The age up to which an event indicates an ongoing problem. Nodes repeat such events about once a minute.</summary>
    private static readonly TimeSpan StillTold = TimeSpan.FromSeconds(150);

    /// <summary>
    /// Also checks the read rate, because a consumer that was disconnected for lagging misses nothing until its buffers fill up again.
    /// </summary>
    private void FindSlowConsumers()
    {
        var slow =
            from stream in _picture.Streams
            from consumer in stream.Consumers
            let ago = _picture.At - consumer.Misses?.Last
            where ago < JustNow || (ago < BetweenMisses && consumer.Taken < KeepingUp * stream.Rate)
            where _nodes.ContainsKey(consumer.Node) && !IsSilent(consumer.Node) && !stream.Producers.Any(producer => _broken.Between(producer, consumer.Node))
            group (Stream: stream, Consumer: consumer) by consumer.Node;
        foreach (var node in slow)
        {
            var (name, (stream, consumer)) = (_picture.NameOf(node.Key), node.First());
            var pace = consumer.Taken is { } taken && stream.Rate > taken
                ? $"{name} reads about {Words.About(taken)} of {Words.About(stream.Rate.Value)} messages per second."
                : $"{name} is further behind than its producer allows.";
            _problems.Add(new Problem(
                Level.Impaired,
                $"{name} is too slow for {Words.List(node.Select(static one => one.Stream.Name))} and misses messages.",
                Words.Join(pace, _nodes[node.Key].Processor > BusyProcessor ? "Its CPU is saturated." : ""),
                "Missed messages are not redelivered. Other consumers are not affected.",
                $"Speed up the consumer on {name}, or filter the stream with Criteria. If no message may be missed, use LagPolicy.SlowProducer.")
            {
                Since = node.Min(static one => one.Consumer.Misses?.First),
                Nodes = [node.Key],
                Subjects = [.. node.Select(static one => ((UniqueId)one.Stream.Id, Level.Impaired))],
            });
        }
    }

    private void FindUnreadable()
    {
        foreach (var item in Lately(HappeningKind.Undecodable, StillTold).DistinctBy(static item => item.What.Subject))
        {
            var readers = item.Witnesses.Where(node => RunsSince(node, item)).ToList();
            if (readers.Count == 0 || item.What is not { Peer: { } producer, Subject: { } stream } || !RunsSince(producer, item))
                continue;
            _problems.Add(new Problem(
                Level.Broken,
                $"{NamesOf(readers)} cannot deserialize messages of {EventWords.SubjectOf(_picture, item.What)}.",
                $"The messages from {_picture.NameOf(producer)} do not match the consumer's type.",
                "The consumer drops these messages.",
                "Use the same version of the type in the producer and the consumers. The consumer's log shows the mismatch (events 3013, 3016).")
            { Since = item.At, Nodes = readers, Subjects = [(stream, Level.Broken)] });
        }
    }

    private IEnumerable<EventView> Lately(HappeningKind kind, TimeSpan time) =>
        _picture.Events.Where(item => item.What.Kind == kind && _picture.At - item.At < time);

    /// <summary>Whether a node has been running without a restart since an event.</summary>
    private bool RunsSince(PeerId node, EventView item) => _picture.At - item.At <= _nodes.GetValueOrDefault(node)?.Uptime + JustNow;
}
