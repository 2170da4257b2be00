using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Remembers which groups are stored on the disks of peers that have stopped. Without this, a node could bootstrap a duplicate group while
/// the peer that holds the data restarts during a rolling update (docs/protocol/definitions.md#closed-groups).
/// </summary>
internal sealed class StoredGroupTracker(GroupDefinition definition)
{
    private const GroupStateFlags StoppedPeerFlags = GroupStateFlags.Bootstrapped | GroupStateFlags.Stored | GroupStateFlags.Suspended;

    // For each group id, one peer that stores the group. These groups differ only in their voter count.
    private readonly SortedDictionary<GroupId, DiscoveredGroup> _rememberedGroups = [];

    /// <summary>
    /// Returns the announced groups plus the remembered groups of stopped peers. A node with an empty log must check both before
    /// bootstrapping.
    /// </summary>
    /// <param name="peerGroups">The groups that the peers in the catalog announce.</param>
    public List<DiscoveredGroup> MergeRememberedGroups(List<DiscoveredGroup> peerGroups)
    {
        if (definition.AllowsEmptyStart)
            return peerGroups.FindAll(static s => !s.HasFlags(GroupStateFlags.Suspended) || s.HasFlags(GroupStateFlags.Voter));

        // When a peer is back, forget what was remembered about it and use its new announcement, even if it no longer has the group's
        // directory.
        foreach (var group in _rememberedGroups.Values.Where(h => peerGroups.Exists(s => s.Peer == h.Peer && !s.HasFlags(GroupStateFlags.Opening))).ToList())
            _rememberedGroups.Remove(group.Id);
        List<DiscoveredGroup> allGroups = [.. peerGroups, .. _rememberedGroups.Values];
        foreach (var discoveredGroup in peerGroups.Where(s => s.HasFlags(GroupStateFlags.Stored) && s.Safety is Safety.MajorityProfile && definition.MatchesIgnoringSafety(s)))
            _rememberedGroups[discoveredGroup.Id] = discoveredGroup with { Flags = StoppedPeerFlags };
        return allGroups;
    }
}
