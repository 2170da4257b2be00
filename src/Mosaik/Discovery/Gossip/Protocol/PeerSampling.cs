using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Random selection from a view. A view is a list without duplicates, so that seeded simulations are reproducible.</summary>
internal static class PeerSampling
{
    /// <summary>Picks an allowed peer uniformly at random, or returns null if there is none.</summary>
    public static PeerId? PickRandom(this List<PeerId> peers, RandomSource random, Func<PeerId, bool>? isAllowed = null)
    {
        if (isAllowed is null)
            return peers.Count == 0 ? null : peers[random.NextBelow(peers.Count)];
        var candidates = peers.FindAll(p => isAllowed(p));
        return candidates.Count == 0 ? null : candidates[random.NextBelow(candidates.Count)];
    }

    /// <summary>Returns up to <paramref name="count"/> peers in random order, excluding <paramref name="except"/>.</summary>
    public static IEnumerable<PeerId> Sample(this List<PeerId> peers, RandomSource random, int count, PeerId? except = null)
    {
        var candidates = peers.FindAll(p => p != except);
        var sampleSize = Math.Min(count, candidates.Count);
        for (var i = 0; i < sampleSize; i++)
        {
            var swapIndex = i + random.NextBelow(candidates.Count - i);
            (candidates[i], candidates[swapIndex]) = (candidates[swapIndex], candidates[i]);
        }

        return candidates.GetRange(0, sampleSize);
    }
}
