using System.Collections;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>A small sorted set of peer ids that can be enumerated without allocating.</summary>
internal sealed class SortedPeers : IReadOnlyCollection<PeerId>
{
    private readonly List<PeerId> _items = [];

    /// <inheritdoc/>
    public int Count => _items.Count;

    public bool Contains(PeerId peer) => _items.BinarySearch(peer) >= 0;

    public bool Add(PeerId peer)
    {
        var index = _items.BinarySearch(peer);
        if (index >= 0)
            return false;
        _items.Insert(~index, peer);
        return true;
    }

    public bool Remove(PeerId peer)
    {
        var index = _items.BinarySearch(peer);
        if (index < 0)
            return false;
        _items.RemoveAt(index);
        return true;
    }

    public List<PeerId>.Enumerator GetEnumerator() => _items.GetEnumerator();

    IEnumerator<PeerId> IEnumerable<PeerId>.GetEnumerator() => _items.GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => _items.GetEnumerator();
}
