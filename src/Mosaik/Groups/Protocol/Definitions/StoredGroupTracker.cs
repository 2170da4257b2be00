using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Remembers which groups are stored on the disks of peers that have stopped. Without this, a node could bootstrap a duplicate group while
/// the peer that holds the data restarts during a rolling update (docs/protocol/definitions.md#closed-groups).
/// </summary>
internal sealed class StoredGroupTracker(GroupDefinition own)
{
    private const SightingFacts StoppedPeerFacts = SightingFacts.Bootstrapped | SightingFacts.Stored | SightingFacts.Suspended;

    // For each group id, one peer that stores the group. These groups differ only in their voter count.
    private readonly SortedDictionary<GroupId, GroupSighting> _holders = [];

    /// <summary>
    /// Returns the announced groups plus the remembered groups of stopped peers. A node with an empty log must check both before
    /// bootstrapping.
    /// </summary>
    /// <param name="peers">The groups that the peers in the catalog announce.</param>
    public List<GroupSighting> AddRemembered(List<GroupSighting> peers)
    {
        if (own.AllowsEmptyStart)
            return peers.FindAll(static s => !s.Has(SightingFacts.Suspended) || s.Has(SightingFacts.Voter));

        // When a peer is back, forget what was remembered about it and use its new announcement, even if it no longer has the group's
        // directory.
        foreach (var holder in _holders.Values.Where(h => peers.Exists(s => s.Peer == h.Peer && !s.Has(SightingFacts.Opening))).ToList())
            _holders.Remove(holder.Id);
        List<GroupSighting> all = [.. peers, .. _holders.Values];
        foreach (var sighting in peers.Where(s => s.Has(SightingFacts.Stored) && s.Safety is Safety.MajorityProfile && own.IsVariant(s)))
            _holders[sighting.Id] = sighting with { Facts = StoppedPeerFacts };
        return all;
    }
}
