using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Remembers which groups are stored on the disks of peers that have stopped. Without this, a node could bootstrap a duplicate group while
/// the peer that holds the data restarts during a rolling update (docs/protocol/definitions.md#closed-groups). Each peer announces its
/// groups with flags: Stored (it has entries on disk), Suspended (it is not participating) and Opening (it is still reading its disk).
/// </summary>
internal sealed class StoredGroupTracker(GroupDefinition definition)
{
    private const GroupStateFlags StoppedPeerFlags = GroupStateFlags.Bootstrapped | GroupStateFlags.Stored | GroupStateFlags.Suspended;

    // The voter count is part of a group's id, so peers may store this group under several ids. One peer is remembered for each id.
    private readonly SortedDictionary<GroupId, DiscoveredGroup> _rememberedGroups = [];

    /// <summary>Returns the groups that peers announce, plus the remembered groups. A node must check both before bootstrapping.</summary>
    public List<DiscoveredGroup> MergeRememberedGroups(List<DiscoveredGroup> peerGroups)
    {
        // If the application allows an empty start, remember nothing, and ignore suspended peers unless they can vote.
        if (definition.AllowsEmptyStart)
            return peerGroups.FindAll(static group => !group.HasFlags(GroupStateFlags.Suspended) || group.HasFlags(GroupStateFlags.Voter));

        // When a peer is back, its new announcement replaces the remembered one, even if the peer has lost the data.
        foreach (var group in _rememberedGroups.Values.Where(IsPeerBack).ToList())
            _rememberedGroups.Remove(group.Id);
        List<DiscoveredGroup> allGroups = [.. peerGroups, .. _rememberedGroups.Values];

        // A peer may stop at any time, so remember its group now, with the flags that will apply once it has stopped.
        foreach (var discoveredGroup in peerGroups.Where(ShouldRemember))
            _rememberedGroups[discoveredGroup.Id] = discoveredGroup with { Flags = StoppedPeerFlags };
        return allGroups;

        bool IsPeerBack(DiscoveredGroup remembered) =>
            peerGroups.Exists(announced => announced.Peer == remembered.Peer && !announced.HasFlags(GroupStateFlags.Opening));
    }

    private bool ShouldRemember(DiscoveredGroup group) =>
        group.HasFlags(GroupStateFlags.Stored) && group.Safety is Safety.MajorityProfile && definition.MatchesIgnoringSafety(group);
}
