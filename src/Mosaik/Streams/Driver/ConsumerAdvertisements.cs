using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Lists this node's consumers in its peer entry, and finds the consumers that are about to subscribe to a new producer
/// (docs/protocol/streams.md#the-first-message). Thread-safe.
/// </summary>
internal sealed class ConsumerAdvertisements(StreamContext context)
{
    /// <summary>The longest wait for a selective consumer. Including the handshake, a rejection then delays a producer by less than 2 s.</summary>
    private static readonly TimeSpan MaxSelectiveWait = TimeSpan.FromSeconds(1.8);

    /// <summary>
    /// How long a closed selective consumer stays listed. An application may replace its consumer whenever the catalog changes, and would never
    /// come to rest if that replacement changed the catalog.
    /// </summary>
    private static readonly TimeSpan LingerTime = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly List<(StreamId Stream, bool IsSelective, bool IncludesOwnNode)> _consumers = [];
    private readonly List<(StreamId Stream, bool IncludesOwnNode, TimeSpan Until)> _lingering = []; // closed, but still in _consumers
    private readonly AbsentConsumersCore _absences = new(MaxSelectiveWait);

    // Keyed by the first byte of the stream id, which bounds the table. A collision costs only one more wait.
    private readonly Dictionary<byte, byte> _revisions = [];

    /// <summary>Lists a consumer. A selective consumer has access rules, with which it may reject a producer.</summary>
    public void Add(StreamId stream, bool isSelective, bool includesOwnNode)
    {
        lock (_lock)
        {
            if (isSelective && _lingering.FindIndex(closed => closed.Stream == stream && closed.IncludesOwnNode == includesOwnNode) is >= 0 and var index)
            {
                _lingering.RemoveAt(index);
                return;
            }

            if (isSelective && !_consumers.Exists(other => other.IsSelective && other.Stream == stream))
                RaiseRevision(stream);
            _consumers.Add((stream, isSelective, includesOwnNode));
            Publish();
        }
    }

    public void Remove(StreamId stream, bool isSelective, bool includesOwnNode)
    {
        lock (_lock)
        {
            if (isSelective)
            {
                _lingering.Add((stream, includesOwnNode, context.Now + LingerTime));
                if (!context.IsStopping)
                    context.Scheduler.Post(UnlistAfterLingeringAsync);
                return;
            }

            _consumers.Remove((stream, isSelective, includesOwnNode));
            Publish();
        }
    }

    /// <summary>Changes the list, so that producers wait again for the selective consumers that have rejected them.</summary>
    public void OnRulesChanged(StreamId stream)
    {
        lock (_lock)
        {
            RaiseRevision(stream);
            Publish();
        }
    }

    /// <summary>Returns the node of each consumer that a new producer still waits for after <paramref name="waited"/>.</summary>
    public List<PeerId> FindConsumers(ProducerDriver producer, TimeSpan waited)
    {
        var nodes = FindListed(producer.Ids);
        lock (_lock)
            return [.. nodes.SelectMany(listed => Enumerable.Repeat(listed.Peer, _absences.CountExpected(producer.StreamId, listed, waited)))];
    }

    /// <inheritdoc cref="AbsentConsumersCore.OnWaitEnded"/>
    public void OnWaitEnded(ProducerDriver producer, StreamParticipants participants, TimeSpan waited)
    {
        foreach (var listed in FindListed(producer.Ids))
        {
            var arrivalCount = participants.CountArrivals(listed.Peer);
            lock (_lock)
                _absences.OnWaitEnded(producer.StreamId, listed, arrivalCount, waited);
        }
    }

    /// <inheritdoc cref="AbsentConsumersCore.OnLateArrival"/>
    public void OnLateArrival(StreamId stream, PeerId peer)
    {
        lock (_lock)
            _absences.OnLateArrival(stream, peer);
    }

    private void RaiseRevision(StreamId stream) => _revisions[stream.AsSpan()[0]] = (byte)(_revisions.GetValueOrDefault(stream.AsSpan()[0]) + 1);

    private async Task UnlistAfterLingeringAsync()
    {
        // A timer may fire slightly early, so the wait has a margin.
        await new Signal(context.Scheduler, context.TimeProvider).WaitAsync(LingerTime * 1.05).ConfigureAwait(false);
        lock (_lock)
        {
            for (; _lingering.Count > 0 && _lingering[0].Until <= context.Now; _lingering.RemoveAt(0))
                _consumers.Remove((_lingering[0].Stream, true, _lingering[0].IncludesOwnNode));
            Publish();
        }
    }

    private List<ListedConsumers> FindListed(StreamId[] ids)
    {
        var selectiveIds = Array.ConvertAll(ids, ConsumerList.GetSelectiveId);
        List<ListedConsumers> nodes = [];
        byte[] localList;
        lock (_lock)
            localList = Encode(_consumers.FindAll(consumer => consumer.IncludesOwnNode && ids.Contains(consumer.Stream)));
        AddNode(context.Discovery.Driver.Local.Entry, localList);
        foreach (var peer in context.Discovery.Catalog.Peers)
        {
            if (peer.Entry.TicketsOf(Descriptions.ConsumersClass).FirstOrDefault() is { } list)
                AddNode(peer.Entry, list.Data);
        }

        return nodes;

        void AddNode(PeerEntry entry, ReadOnlyMemory<byte> list)
        {
            var ordinaryCount = ids.Sum(id => ConsumerList.Count(list.Span, id));
            var selectiveCount = selectiveIds.Sum(id => ConsumerList.Count(list.Span, id));
            if (ordinaryCount + selectiveCount > 0)
                nodes.Add(new ListedConsumers(entry.Id, ordinaryCount, selectiveCount, selectiveCount == 0 ? default : GetFingerprint(entry, [(byte)selectiveCount, .. ConsumerList.FindRevisions(list.Span, ids)])));
        }
    }

    // Access rules may have another result after the peer's restart or a change of its selective consumers, and for new credentials of either node.
    private UniqueId GetFingerprint(PeerEntry peer, ReadOnlySpan<byte> consumers)
    {
        var local = context.Discovery.Driver.Local.Entry;
        var tickets = local.Tickets.Keys;
        return Hash([UniqueId.Hash(BitConverter.GetBytes(peer.Version.Start)), UniqueId.Hash(consumers), HashTags(peer), HashTags(local), Hash(tickets)]);

        static UniqueId HashTags(PeerEntry entry) => Hash(entry.Tags.Select(static tag => (UniqueId)tag));
        static UniqueId Hash(IEnumerable<UniqueId> ids) => UniqueId.Hash([.. ids.SelectMany(static id => id.AsSpan().ToArray())]);
    }

    // Ordinary consumers come first, so that selective ones never displace them from a full list.
    private byte[] Encode(List<(StreamId Stream, bool IsSelective, bool IncludesOwnNode)> consumers)
    {
        var selectiveIds = consumers.Where(static c => c.IsSelective).GroupBy(static c => c.Stream).SelectMany(stream =>
            Enumerable.Repeat(ConsumerList.GetSelectiveId(stream.Key), stream.Count())
                .Prepend(ConsumerList.GetRevisionItem(stream.Key, _revisions.GetValueOrDefault(stream.Key.AsSpan()[0]))));
        var ids = consumers.Where(static c => !c.IsSelective).Select(static c => c.Stream).Concat(selectiveIds);
        return ConsumerList.Encode(context.Options.IsTool ? ids.Prepend(ConsumerList.ToolMarker) : ids);
    }

    private void Publish()
    {
        if (context.IsStopping || context.Options.EmulatesRust) // the leave notification withdraws all consumers
            return;
        try
        {
            if (_consumers.Count == 0)
                context.Discovery.RemoveTicketsOf(Descriptions.ConsumersClass);
            else
                context.Discovery.ReplaceTicket(new Ticket(Descriptions.ConsumersClass, Encode(_consumers)));
        }
        catch (EntryLimitException error)
        {
            StreamsLog.ConsumersNotAdvertised(context.Logger, error); // the consumer still subscribes
        }
    }
}
