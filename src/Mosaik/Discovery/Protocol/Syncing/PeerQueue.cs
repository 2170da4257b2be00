using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>A FIFO queue of peers without duplicates.</summary>
internal sealed class PeerQueue
{
    private readonly Queue<PeerId> _queue = new();
    private readonly HashSet<PeerId> _queued = [];

    /// <summary>Appends a peer. An already queued peer keeps its position.</summary>
    public void Add(PeerId id)
    {
        if (_queued.Add(id))
            _queue.Enqueue(id);
    }

    /// <summary>
    /// Dequeues peers until one satisfies <paramref name="isWaiting"/>, and returns that peer. The other dequeued peers are discarded.
    /// </summary>
    public bool TryTake(Predicate<PeerId> isWaiting, out PeerId next)
    {
        while (_queue.TryDequeue(out next))
        {
            _queued.Remove(next);
            if (isWaiting(next))
                return true;
        }
        return false;
    }
}
