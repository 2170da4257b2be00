using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

// Consumers that lose items, and nodes that are set up wrongly.
internal sealed partial class Judge
{
    /// <summary>A consumer that takes less than this part of a stream falls behind.</summary>
    private const double KeepingUp = 0.8;

    private const double BusyProcessor = 90;

    private static readonly TimeSpan JustNow = TimeSpan.FromSeconds(3), BetweenMisses = TimeSpan.FromMinutes(1);

    /// <summary>Nodes tell of trouble that goes on about once a minute.</summary>
    private static readonly TimeSpan StillTold = TimeSpan.FromSeconds(150);

    /// <summary>One that was sent away misses nothing until all buffers are full again, and is as slow meanwhile.</summary>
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
                ? $"{name} takes about {Words.About(taken)} of {Words.About(stream.Rate.Value)} items a second."
                : $"{name} is further behind than its producer allows.";
            _problems.Add(new Problem(
                Level.Impaired,
                $"{name} is too slow for {Words.List(node.Select(static one => one.Stream.Name))} and misses items.",
                Words.Join(pace, _nodes[node.Key].Processor > BusyProcessor ? "Its processor is busy." : ""),
                "What it has missed does not come again. Other consumers are not held up.",
                $"Let {name} read faster, or ask for a part of the stream. If nothing may be missed, choose LagPolicy.SlowProducer.")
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
                $"{NamesOf(readers)} cannot read items of {EventWords.SubjectOf(_picture, item.What)}.",
                $"What {_picture.NameOf(producer)} sends does not fit the type that they are read as.",
                "Those items are lost there.",
                "Give producer and consumers the same version of the type; a consumer's log says what does not fit (events 3013, 3016).")
            { Since = item.At, Nodes = readers, Subjects = [(stream, Level.Broken)] });
        }
    }

    private void FindSharedIdentities()
    {
        var last = _picture.Events.Where(static item => item.What.Kind is HappeningKind.IdentityShared or HappeningKind.IdentityFree)
            .DistinctBy(static item => item.What.Peer);
        foreach (var item in last)
        {
            if (item.What is not { Kind: HappeningKind.IdentityShared, Peer: { } node } || !RunsSince(node, item))
                continue;
            _problems.Add(new Problem(
                Level.Impaired,
                $"{_picture.NameOf(node)} has the same identity as another process.",
                $"The one at {item.What.Text} has the same secret key, as from a copied configuration.",
                "The later one takes no part in groups, and others mistake one for the other.",
                "Give each process a key of its own.")
            { Since = item.At, IsAlone = false, Nodes = [node] });
        }
    }

    /// <summary>Nodes that are missing from the picture, because they are not let in: only those know of them who have tried.</summary>
    private void FindStrangers()
    {
        foreach (var item in Lately(HappeningKind.ClocksDiffer, StillTold).Concat(Lately(HappeningKind.OtherNetwork, StillTold)).DistinctBy(static item => item.What.Peer))
        {
            if (item.What.Peer is not { } peer || IsUp(peer) || !item.Witnesses.Any(node => RunsSince(node, item)))
                continue;
            var (name, told) = (_picture.NameOf(peer), NamesOf(item.Witnesses));
            var (what, why, cure) = item.What.Kind == HappeningKind.ClocksDiffer
                ? ($"{name} is not let in: its clock is wrong.", $"It is {item.What.Text} that of {told}.", "Set the clocks of all hosts by a time server (NTP).")
                : ($"{name} belongs to another network.", $"{told} was told to contact it, and it has another name for the network.",
                    "Start both with the same name; capitals and spaces count. Or correct the address.");
            _problems.Add(new Problem(Level.Impaired, what, why, $"{name} takes no part in this network.", cure) { Since = item.At });
        }
    }

    private IEnumerable<EventView> Lately(HappeningKind kind, TimeSpan time) =>
        _picture.Events.Where(item => item.What.Kind == kind && _picture.At - item.At < time);

    /// <summary>Whether a node is still the process that it was at an event.</summary>
    private bool RunsSince(PeerId node, EventView item) => _picture.At - item.At <= _nodes.GetValueOrDefault(node)?.Uptime + JustNow;
}
