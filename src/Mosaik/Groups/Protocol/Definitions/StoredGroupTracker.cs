using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Remembers that a peer has a group on its disk after that peer has stopped. A rolling update restarts the holder, and a node that forgot it
/// in between would bootstrap a second group (docs/protocol/definitions.md#closed-groups).
/// </summary>
internal sealed class StoredGroupTracker(GroupDefinition own)
{
    private const SightingFacts Absent = SightingFacts.Bootstrapped | SightingFacts.Stored | SightingFacts.Suspended;

    // One holder for each variant of the definition.
    private readonly SortedDictionary<GroupId, GroupSighting> _holders = [];

    /// <summary>Adds the remembered groups of stopped peers to the announced ones. A node with an empty log must consider all of them.</summary>
    /// <param name="peers">The groups that the peers in the catalog announce.</param>
    public List<GroupSighting> AddRemembered(List<GroupSighting> peers)
    {
        if (own.AllowsEmptyStart)
            return peers.FindAll(static s => !s.Has(SightingFacts.Suspended) || s.Has(SightingFacts.Voter));

        // When a peer returns, its announcement replaces the remembered one, even if its directory has been deleted.
        foreach (var holder in _holders.Values.Where(h => peers.Exists(s => s.Peer == h.Peer && !s.Has(SightingFacts.Opening))).ToList())
            _holders.Remove(holder.Id);
        List<GroupSighting> all = [.. peers, .. _holders.Values];
        foreach (var sighting in peers.Where(s => s.Has(SightingFacts.Stored) && s.Safety is Safety.MajorityProfile && own.IsVariant(s)))
            _holders[sighting.Id] = sighting with { Facts = Absent };
        return all;
    }
}
