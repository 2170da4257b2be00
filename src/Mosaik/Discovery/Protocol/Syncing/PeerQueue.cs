using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>A FIFO queue of peers without duplicates.</summary>
internal sealed class PeerQueue
{
    private readonly Queue<PeerId> _queue = new();
    private readonly HashSet<PeerId> _queuedIds = [];

    /// <summary>Appends a peer. An already queued peer keeps its position.</summary>
    public void Add(PeerId id)
    {
        if (_queuedIds.Add(id))
            _queue.Enqueue(id);
    }

    /// <summary>
    /// Dequeues peers until one satisfies <paramref name="predicate"/>, and returns that peer. The other dequeued peers are discarded.
    /// </summary>
    public bool TryTake(Predicate<PeerId> predicate, out PeerId peer)
    {
        while (_queue.TryDequeue(out peer))
        {
            _queuedIds.Remove(peer);
            if (predicate(peer))
                return true;
        }
        return false;
    }
}
