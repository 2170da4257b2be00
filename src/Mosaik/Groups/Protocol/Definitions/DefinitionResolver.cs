using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Decides which group a node joins, by comparing its definition (the configured settings) with the groups of the same name on disk and on
/// peers (docs/protocol/definitions.md#resolution). The node joins an existing group that differs only in its voter count. Any other
/// difference is a conflict, which prevents the node from starting an empty group.
/// </summary>
internal sealed class DefinitionResolver(GroupDefinition own, ILocalGroups local)
{
    // The last conflict is remembered after the peers that announced it are gone. Otherwise this node would start an empty group while they
    // restart.
    private ConflictingGroup? _lastConflict;

    public Resolution Current { get; private set; } = new(own.Id, own.Safety);

    /// <summary>Recomputes <see cref="Current"/>.</summary>
    /// <param name="disk">The groups of the same name in the local data directory.</param>
    /// <param name="peers">The groups of the same name on peers.</param>
    /// <param name="progress">The local member's progress in the currently resolved group.</param>
    public Resolution Resolve(IReadOnlyList<GroupSighting> disk, IReadOnlyList<GroupSighting> peers, LocalProgress progress)
    {
        var (id, safety) = progress == LocalProgress.HasEntries ? (Current.Id, Current.Safety) : Choose(disk, peers);
        var existsHere = (id == Current.Id && progress != LocalProgress.None) || disk.Any(s => s.Id == id && s.Has(SightingFacts.Bootstrapped));
        var stored = disk.Where(s => s.Id != id && s.Has(SightingFacts.Stored) && !local.IsOpen(s.Id)).ToList();
        var seed = safety is Safety.MajorityProfile ? stored.Find(s => s.Id == own.BaseId) : null;
        var conflict = own.AllowsEmptyStart
            ? null
            : FindOnDisk(id, stored, seed, existsHere) ?? FindOnPeers(id, safety, peers, existsHere, hasSeed: seed is not null);
        return Current = new Resolution(id, safety) { Conflict = conflict, Seed = seed };
    }

    /// <summary>Returns an existing group that differs only in its voter count. If there is none, returns the configured group.</summary>
    private (GroupId Id, Safety Safety) Choose(IReadOnlyList<GroupSighting> disk, IReadOnlyList<GroupSighting> peers)
    {
        if (own.Safety is not Safety.MajorityProfile)
            return (own.Id, own.Safety);
        var stored = disk.Where(s => s.Has(SightingFacts.Stored) && IsAdoptable(s)).ToList();
        if (stored.Count > 0)
            return stored is [{ Safety: { } safety } only] ? (only.Id, safety) : (own.Id, own.Safety);
        var best = peers
            .Where(s => s.Has(SightingFacts.Bootstrapped) && IsAdoptable(s) && (s.Id == own.Id || !PeerHasBoth(peers, s, own.Id)))
            .GroupBy(static s => s.Id)
            .OrderByDescending(g => (g.Count(), g.Key == own.Id, g.Key))
            .FirstOrDefault()?.First();
        return best is { Safety: { } found } ? (best.Id, found) : (own.Id, own.Safety);
    }

    private bool IsAdoptable(GroupSighting other) => other.Safety is Safety.MajorityProfile && own.IsVariant(other) && !local.IsOpen(other.Id);

    private GroupSighting? FindOnDisk(GroupId id, List<GroupSighting> stored, GroupSighting? seed, bool existsHere)
    {
        // An Available group's directory is kept after its conversion to Majority. Opening it again would serve stale data.
        if (id == own.BaseId && stored.Find(s => s.Has(SightingFacts.Converted) && own.IsVariant(s)) is { } successor)
            return successor;
        return existsHere || seed is not null ? null : stored.Find(s => !local.WasOpen(s.Id));
    }

    private GroupSighting? FindOnPeers(GroupId id, Safety safety, IReadOnlyList<GroupSighting> peers, bool existsHere, bool hasSeed)
    {
        var others = peers.Where(s => s.Id != id && !local.WasOpen(s.Id) && !PeerHasBoth(peers, s, id)).ToList();
        var conflicts = others.Where(static s => s.Has(SightingFacts.Bootstrapped)).GroupBy(static s => s.Id)
            .Select(static g => new ConflictingGroup(g.First(), g.Count()))
            .ToList();
        if (_lastConflict is { Group: var earlier } && earlier.Id != id && !local.WasOpen(earlier.Id) && !PeerHasBoth(peers, earlier, id))
            conflicts.Add(_lastConflict);
        var holders = peers.Count(s => s.Id == id && s.Has(SightingFacts.Bootstrapped));
        var exists = existsHere || holders > 0;
        var conflict = conflicts.Where(r => !exists || MustStopFor(r, safety, holders + 1)).MaxBy(static r => r.Holders);

        // Do not remember a conflict with the Available group if this node has a stored copy of that group's log (a seed). Once the
        // Available members stop, their data is still on disk and can be converted.
        _lastConflict = hasSeed && conflict?.Group.Id == own.BaseId ? null : conflict;
        if (conflict is not null || exists || id != own.BaseId)
            return conflict?.Group;

        // Peers that are configured for Majority mode conflict with an Available node even before they have bootstrapped. Otherwise, in a
        // first deployment, the Available node would come online long before they do.
        return others.Find(s => s.Has(SightingFacts.Voter) && own.IsVariant(s));
    }

    /// <summary>
    /// Whether the local group must stop because a conflicting group also exists. Only the group with fewer members stops, and only if a
    /// single node can bootstrap it, because such a group was probably created by accident.
    /// </summary>
    private bool MustStopFor(ConflictingGroup conflict, Safety safety, int holders)
    {
        if (safety.VoterCount > 1 || conflict.Group.Has(SightingFacts.AllowsEmptyStart) || conflict.Group.Has(SightingFacts.Inferred))
            return false;
        return conflict.Holders > holders || (conflict.Holders == holders && safety.VoterCount == 0 && own.IsVariant(conflict.Group));
    }

    private static bool PeerHasBoth(IReadOnlyList<GroupSighting> peers, GroupSighting one, GroupId other) =>
        peers.Any(s => s.Peer == one.Peer && s.Id == other);

    private sealed record ConflictingGroup(GroupSighting Group, int Holders);
}
