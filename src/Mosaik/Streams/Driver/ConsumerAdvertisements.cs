using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>
/// Lists this node's consumers in its peer entry, and finds the consumers that are about to subscribe to a new producer
/// (docs/protocol/streams.md#the-first-message). Thread-safe.
/// </summary>
internal sealed class ConsumerAdvertisements(StreamContext context)
{
    private readonly Lock _lock = new();
    private readonly List<(StreamId Stream, bool IncludesOwnNode)> _consumers = [];

    public void Add(StreamId stream, bool includesOwnNode)
    {
        lock (_lock)
        {
            _consumers.Add((stream, includesOwnNode));
            Publish();
        }
    }

    public void Remove(StreamId stream, bool includesOwnNode)
    {
        lock (_lock)
        {
            _consumers.Remove((stream, includesOwnNode));
            Publish();
        }
    }

    /// <summary>Returns the node of each consumer that reads one of a local stream's ids.</summary>
    public List<PeerId> FindConsumers(StreamId[] ids)
    {
        List<PeerId> nodes = [];
        lock (_lock)
            nodes.AddRange(_consumers.Where(consumer => consumer.IncludesOwnNode && ids.Contains(consumer.Stream)).Select(_ => context.LocalId));
        foreach (var peer in context.Discovery.Catalog.Peers)
        {
            if (peer.Entry.TicketsOf(Descriptions.ConsumersClass).FirstOrDefault() is { } list)
                nodes.AddRange(Enumerable.Repeat(peer.Id, ids.Sum(id => ConsumerList.Count(list.Data.Span, id))));
        }

        return nodes;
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
                context.Discovery.ReplaceTicket(new Ticket(Descriptions.ConsumersClass, ConsumerList.Encode(_consumers.Select(static c => c.Stream))));
        }
        catch (EntryLimitException error)
        {
            StreamsLog.ConsumersNotAdvertised(context.Logger, error); // the consumer still subscribes
        }
    }
}
