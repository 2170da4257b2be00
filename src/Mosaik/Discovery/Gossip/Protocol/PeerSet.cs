using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// A small set of peers that supports random selection. It keeps insertion order, so that seeded simulations are reproducible.
/// </summary>
internal sealed class PeerSet
{
    private readonly List<PeerId> _items = [];

    public int Count => _items.Count;

    public IReadOnlyList<PeerId> Items => _items;

    public bool Contains(PeerId peer) => _items.Contains(peer);

    public bool Add(PeerId peer)
    {
        if (_items.Contains(peer))
            return false;
        _items.Add(peer);
        return true;
    }

    public bool Remove(PeerId peer) => _items.Remove(peer);

    /// <summary>Picks an allowed peer uniformly at random, or returns null if there is none.</summary>
    public PeerId? PickRandom(RandomSource random, Func<PeerId, bool>? isAllowed = null)
    {
        if (isAllowed is null)
            return _items.Count == 0 ? null : _items[random.NextBelow(_items.Count)];
        var candidates = _items.FindAll(p => isAllowed(p));
        return candidates.Count == 0 ? null : candidates[random.NextBelow(candidates.Count)];
    }

    /// <summary>Returns up to <paramref name="count"/> peers in random order, excluding <paramref name="except"/>.</summary>
    public IEnumerable<PeerId> Sample(RandomSource random, int count, PeerId? except = null)
    {
        var candidates = _items.FindAll(p => p != except);
        var sampleSize = Math.Min(count, candidates.Count);
        for (var i = 0; i < sampleSize; i++)
        {
            var swapIndex = i + random.NextBelow(candidates.Count - i);
            (candidates[i], candidates[swapIndex]) = (candidates[swapIndex], candidates[i]);
        }

        return candidates.GetRange(0, sampleSize);
    }
}
