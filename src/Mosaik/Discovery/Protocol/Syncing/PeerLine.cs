using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>A FIFO queue of peers without duplicates.</summary>
internal sealed class PeerLine
{
    private readonly Queue<PeerId> _line = new();
    private readonly HashSet<PeerId> _inLine = [];

    /// <summary>Appends a peer. An already queued peer keeps its position.</summary>
    public void Add(PeerId id)
    {
        if (_inLine.Add(id))
            _line.Enqueue(id);
    }

    /// <summary>Dequeues the first peer that satisfies <paramref name="isWaiting"/>, discarding those before it.</summary>
    public bool TryTake(Predicate<PeerId> isWaiting, out PeerId next)
    {
        while (_line.TryDequeue(out next))
        {
            _inLine.Remove(next);
            if (isWaiting(next))
                return true;
        }
        return false;
    }
}
