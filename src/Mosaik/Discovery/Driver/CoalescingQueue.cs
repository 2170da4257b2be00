using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// A FIFO queue with at most one item per peer. If the peer already has a queued item, the new item is merged into it in place.
/// </summary>
internal sealed class CoalescingQueue<T>(Func<T, T, T> merge)
{
    private readonly Lock _lock = new();
    private readonly Dictionary<PeerId, T> _itemsByPeer = [];
    private readonly Queue<PeerId> _order = new();

    public void Add(PeerId peer, T item)
    {
        lock (_lock)
        {
            if (_itemsByPeer.TryAdd(peer, item))
                _order.Enqueue(peer);
            else
                _itemsByPeer[peer] = merge(_itemsByPeer[peer], item);
        }
    }

    public bool TryTake([MaybeNullWhen(false)] out T item)
    {
        item = default;
        lock (_lock)
            return _order.TryDequeue(out var peer) && _itemsByPeer.Remove(peer, out item);
    }
}
