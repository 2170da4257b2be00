using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>The driver's state for one topic: its handles, event queues and published neighbors.</summary>
internal sealed class TopicState(TopicId id)
{
    private PeerId[] _neighbors = [];

    public TopicId Id { get; } = id;

    /// <summary>The open handles of the topic. Accessed only by the gossip event loop.</summary>
    public List<GossipTopic> Handles { get; } = [];

    /// <summary>The subscribers' event queues. Accessed only by the gossip event loop.</summary>
    public List<GossipEvents> EventQueues { get; } = [];

    /// <summary>A snapshot of the current neighbors, which any thread can read.</summary>
    public IReadOnlyCollection<PeerId> Neighbors => Volatile.Read(ref _neighbors);

    public void PublishNeighbors(PeerId[] neighbors) => Volatile.Write(ref _neighbors, neighbors);

    public void Post(GossipEvent item)
    {
        foreach (var queue in EventQueues)
            queue.Post(item);
    }

    /// <summary>Clears the neighbors and completes the event queues when the node leaves the topic.</summary>
    public void Close()
    {
        PublishNeighbors([]);
        foreach (var queue in EventQueues)
            queue.Complete();
    }
}
