using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Chooses the member from which a snapshot is copied (docs/protocol/groups.md#choosing-a-source).</summary>
internal static class SnapshotSources
{
    // The round trips within a region differ by less, and a handshake with a busy process can add as much.
    private static readonly TimeSpan RoundTripTolerance = TimeSpan.FromMilliseconds(20);

    /// <summary>Returns null if there is no candidate. The choice is random, so that members that join together use different sources.</summary>
    /// <remarks>The members in <paramref name="busy"/> are avoided only in favor of an equally near member.</remarks>
    public static PeerId? Choose(List<BondView> candidates, PeerId leader, string? zone, RandomSource random, IReadOnlySet<PeerId>? busy = null)
    {
        var shortest = candidates.Min(static bond => bond.InitialRoundTrip);
        candidates.RemoveAll(bond => bond.InitialRoundTrip > (2 * shortest) + RoundTripTolerance);
        Prefer(bond => bond.Peer != leader); // taking a snapshot would delay all writes
        Prefer(bond => zone is not null && bond.Profile.Zone == zone);
        Prefer(bond => busy?.Contains(bond.Peer) != true);
        return candidates.Count switch
        {
            0 => null,
            1 => candidates[0].Peer,
            var count => candidates[random.NextBelow(count)].Peer,
        };

        void Prefer(Predicate<BondView> isPreferred)
        {
            if (candidates.Exists(isPreferred))
                candidates.RemoveAll(bond => !isPreferred(bond));
        }
    }
}
