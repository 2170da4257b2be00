using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Decides which group a node joins, by comparing its definition (the configured settings) with the groups of the same name on disk and on
/// peers (docs/protocol/definitions.md#resolution). The node joins an existing group that differs only in its voter count. Any other
/// difference is a conflict, which prevents the node from starting an empty group.
/// </summary>
internal sealed class DefinitionResolver(GroupDefinition definition, ILocalGroups localGroups)
{
    // The last conflict is remembered after the peers that announced it are gone. Otherwise this node would start an empty group while they
    // restart.
    private ConflictingGroup? _lastConflict;

    public ResolvedGroup Current { get; private set; } = new(definition.Id, definition.Safety);

    /// <summary>Recomputes <see cref="Current"/>.</summary>
    /// <param name="diskGroups">The groups of the same name in the local data directory.</param>
    /// <param name="peerGroups">The groups of the same name on peers.</param>
    /// <param name="progress">The local member's progress in the currently resolved group.</param>
    public ResolvedGroup Resolve(IReadOnlyList<DiscoveredGroup> diskGroups, IReadOnlyList<DiscoveredGroup> peerGroups, LocalProgress progress)
    {
        var (id, safety) = progress == LocalProgress.HasEntries ? (Current.Id, Current.Safety) : ChooseGroup(diskGroups, peerGroups);
        var existsLocally = (id == Current.Id && progress != LocalProgress.None) || diskGroups.Any(candidate => candidate.Id == id && candidate.HasFlags(GroupStateFlags.Bootstrapped));
        var storedGroups = diskGroups.Where(candidate => candidate.Id != id && candidate.HasFlags(GroupStateFlags.Stored) && !localGroups.IsOpen(candidate.Id)).ToList();
        // IdWithoutSafety is the group's id in Available mode. A stored group with that id can seed the Majority group with its data.
        var seed = safety is Safety.MajorityProfile ? storedGroups.Find(candidate => candidate.Id == definition.IdWithoutSafety) : null;
        var conflict = definition.AllowsEmptyStart
            ? null
            : FindConflictOnDisk(id, storedGroups, seed, existsLocally) ?? FindConflictOnPeers(id, safety, peerGroups, existsLocally, hasSeed: seed is not null);
        return Current = new ResolvedGroup(id, safety) { Conflict = conflict, SeedGroup = seed };
    }

    /// <summary>
    /// Returns an existing variant of the definition, which is a group that differs only in its voter count. If there is none, returns the
    /// configured group.
    /// </summary>
    private (GroupId Id, Safety Safety) ChooseGroup(IReadOnlyList<DiscoveredGroup> diskGroups, IReadOnlyList<DiscoveredGroup> peerGroups)
    {
        if (definition.Safety is not Safety.MajorityProfile)
            return (definition.Id, definition.Safety);
        var storedGroups = diskGroups.Where(candidate => candidate.HasFlags(GroupStateFlags.Stored) && IsAdoptable(candidate)).ToList();
        if (storedGroups.Count > 0)
            return storedGroups is [{ Safety: { } safety } onlyGroup] ? (onlyGroup.Id, safety) : (definition.Id, definition.Safety);
        var best = peerGroups
            .Where(candidate => candidate.HasFlags(GroupStateFlags.Bootstrapped) && IsAdoptable(candidate) && (candidate.Id == definition.Id || !PeerHasBoth(peerGroups, candidate, definition.Id)))
            .GroupBy(static candidate => candidate.Id)
            .OrderByDescending(g => (g.Count(), g.Key == definition.Id, g.Key))
            .FirstOrDefault()?.First();
        return best is { Safety: { } bestSafety } ? (best.Id, bestSafety) : (definition.Id, definition.Safety);
    }

    private bool IsAdoptable(DiscoveredGroup other) => other.Safety is Safety.MajorityProfile && definition.MatchesIgnoringSafety(other) && !localGroups.IsOpen(other.Id);

    private DiscoveredGroup? FindConflictOnDisk(GroupId id, List<DiscoveredGroup> storedGroups, DiscoveredGroup? seed, bool existsLocally)
    {
        // An Available group's directory is kept after its conversion to Majority. Opening it again would serve stale data.
        if (id == definition.IdWithoutSafety && storedGroups.Find(candidate => candidate.HasFlags(GroupStateFlags.Converted) && definition.MatchesIgnoringSafety(candidate)) is { } successor)
            return successor;
        return existsLocally || seed is not null ? null : storedGroups.Find(candidate => !localGroups.WasOpen(candidate.Id));
    }

    private DiscoveredGroup? FindConflictOnPeers(GroupId id, Safety safety, IReadOnlyList<DiscoveredGroup> peerGroups, bool existsLocally, bool hasSeed)
    {
        var others = peerGroups.Where(candidate => candidate.Id != id && !localGroups.WasOpen(candidate.Id) && !PeerHasBoth(peerGroups, candidate, id)).ToList();
        var conflicts = others.Where(static candidate => candidate.HasFlags(GroupStateFlags.Bootstrapped)).GroupBy(static candidate => candidate.Id)
            .Select(static g => new ConflictingGroup(g.First(), g.Count()))
            .ToList();
        if (_lastConflict is { Group: var earlier } && earlier.Id != id && !localGroups.WasOpen(earlier.Id) && !PeerHasBoth(peerGroups, earlier, id))
            conflicts.Add(_lastConflict);
        var memberCount = peerGroups.Count(candidate => candidate.Id == id && candidate.HasFlags(GroupStateFlags.Bootstrapped));
        var exists = existsLocally || memberCount > 0;
        var conflict = conflicts.Where(rival => !exists || ShouldYield(rival, safety, memberCount + 1)).MaxBy(static rival => rival.MemberCount);

        // Do not remember a conflict with the Available group if this node has a stored copy of that group's log (a seed). Once the
        // Available members stop, their data is still on disk and can be converted.
        _lastConflict = hasSeed && conflict?.Group.Id == definition.IdWithoutSafety ? null : conflict;
        if (conflict is not null || exists || id != definition.IdWithoutSafety)
            return conflict?.Group;

        // Peers that are configured for Majority mode conflict with an Available node even before they have bootstrapped. Otherwise, in a
        // first deployment, the Available node would come online long before they do.
        return others.Find(candidate => candidate.HasFlags(GroupStateFlags.Voter) && definition.MatchesIgnoringSafety(candidate));
    }

    /// <summary>
    /// Whether the local group must stop because a conflicting group also exists. Only the group with fewer members stops, and only if a
    /// single node can bootstrap it, because such a group was probably created by accident.
    /// </summary>
    private bool ShouldYield(ConflictingGroup conflict, Safety safety, int memberCount)
    {
        // An Inferred group is known only by its id, because its peer announces no settings.
        if (safety.VoterCount > 1 || conflict.Group.HasFlags(GroupStateFlags.AllowsEmptyStart) || conflict.Group.HasFlags(GroupStateFlags.Inferred))
            return false;
        return conflict.MemberCount > memberCount || (conflict.MemberCount == memberCount && safety.VoterCount == 0 && definition.MatchesIgnoringSafety(conflict.Group));
    }

    private static bool PeerHasBoth(IReadOnlyList<DiscoveredGroup> peerGroups, DiscoveredGroup group, GroupId other) =>
        peerGroups.Any(candidate => candidate.Peer == group.Peer && candidate.Id == other);

    private sealed record ConflictingGroup(DiscoveredGroup Group, int MemberCount);
}
