using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Definitions;

/// <summary>
/// Decides which Raft group a node joins (docs/protocol/definitions.md#resolution). A group's id is derived from its definition (its name
/// and settings), so a changed setting would silently start a new, empty group. This class therefore looks for groups of the same name on
/// disk and on peers. The node joins one that differs only in its voter count. Any other difference is a conflict, which keeps the group
/// offline unless <see cref="NameCore"/> permits an empty start.
/// </summary>
/// <remarks>
/// <para>A group runs in one of two safety modes: Majority needs a quorum, and Available (voter count 0) does not. <c>IdWithoutSafety</c> is
/// the id that the group has in Available mode.</para>
/// <para>An application can switch from Available to Majority. The Available group on disk is then the <i>conversion source</i>: its data
/// becomes the initial state of the Majority group.</para>
/// <para>If one process opens two groups of the same name, it does so on purpose, and they do not conflict. <c>localGroups</c> detects that
/// for this process, and <see cref="PeerHasBoth"/> for a peer.</para>
/// </remarks>
internal sealed class DefinitionResolver(GroupDefinition definition, ILocalGroups localGroups)
{
    // The last conflict is remembered after the peers that announced it are gone. Otherwise this node would start an empty group while they
    // restart.
    private Rival? _lastConflict;

    public ResolvedGroup Current { get; private set; } = new(definition.Id, definition.Safety);

    /// <summary>Recomputes <see cref="Current"/>.</summary>
    /// <param name="diskGroups">The groups of the same name in the local data directory.</param>
    /// <param name="peerGroups">The groups of the same name on peers.</param>
    /// <param name="progress">The local member's progress in the currently resolved group.</param>
    public ResolvedGroup Resolve(IReadOnlyList<DiscoveredGroup> diskGroups, IReadOnlyList<DiscoveredGroup> peerGroups, LocalProgress progress)
    {
        // A member that already has log entries never switches to another group.
        var (id, safety) = progress == LocalProgress.HasEntries ? (Current.Id, Current.Safety) : ChooseGroup(diskGroups, peerGroups);
        var existsLocally = (id == Current.Id && progress != LocalProgress.None)
            || diskGroups.Any(group => group.Id == id && group.HasFlags(GroupStateFlags.Bootstrapped));

        // Any other group on disk is either the conversion source or a possible conflict.
        var storedGroups = diskGroups
            .Where(group => group.Id != id && group.HasFlags(GroupStateFlags.Stored) && !localGroups.IsOpen(group.Id)).ToList();
        var conversionSource = safety is Safety.MajorityProfile ? storedGroups.Find(group => group.Id == definition.IdWithoutSafety) : null;

        // A node that returns with an old volume joins the group that a quorum has bootstrapped. It still reports that data as unopened.
        if (safety != Safety.Available
            && peerGroups.Any(group => group.Id == id && group.HasFlags(GroupStateFlags.Bootstrapped) && !group.HasFlags(GroupStateFlags.Inferred)))
            storedGroups.RemoveAll(static group => group.IsEarlierDefinition);
        var conflict = definition.AllowsEmptyStart
            ? null
            : FindConflictOnDisk(id, storedGroups, conversionSource, existsLocally)
                ?? FindConflictOnPeers(id, safety, peerGroups, existsLocally, hasConversionSource: conversionSource is not null);
        return Current = new ResolvedGroup(id, safety) { Conflict = conflict, ConversionSource = conversionSource };
    }

    /// <summary>
    /// Chooses among the groups that differ only in their voter count: the only one on disk, or, with none on disk, the one that most peers
    /// have. In all other cases, returns the configured group.
    /// </summary>
    private (GroupId Id, Safety Safety) ChooseGroup(IReadOnlyList<DiscoveredGroup> diskGroups, IReadOnlyList<DiscoveredGroup> peerGroups)
    {
        if (definition.Safety is not Safety.MajorityProfile)
            return (definition.Id, definition.Safety);
        var storedGroups = diskGroups.Where(candidate => candidate.HasFlags(GroupStateFlags.Stored) && DiffersAtMostInVoterCount(candidate)).ToList();
        if (storedGroups.Count > 0)
            return storedGroups is [{ Safety: { } safety } onlyGroup] ? (onlyGroup.Id, safety) : (definition.Id, definition.Safety);
        var best = peerGroups
            .Where(group => group.HasFlags(GroupStateFlags.Bootstrapped) && DiffersAtMostInVoterCount(group))
            .Where(group => group.Id == definition.Id || !PeerHasBoth(peerGroups, group, definition.Id))
            .GroupBy(static candidate => candidate.Id)
            .OrderByDescending(peers => (PeerCount: peers.Count(), IsConfigured: peers.Key == definition.Id, TieBreaker: peers.Key))
            .FirstOrDefault()?.First();
        return best is { Safety: { } bestSafety } ? (best.Id, bestSafety) : (definition.Id, definition.Safety);
    }

    private bool DiffersAtMostInVoterCount(DiscoveredGroup other) =>
        other.Safety is Safety.MajorityProfile && definition.MatchesIgnoringSafety(other) && !localGroups.IsOpen(other.Id);

    private DiscoveredGroup? FindConflictOnDisk(GroupId id, List<DiscoveredGroup> storedGroups, DiscoveredGroup? conversionSource, bool existsLocally)
    {
        // An Available group's directory is kept after its conversion to Majority. Opening it again would serve stale data.
        if (id == definition.IdWithoutSafety
            && storedGroups.Find(group => group.HasFlags(GroupStateFlags.Converted) && definition.MatchesIgnoringSafety(group)) is { } successor)
            return successor;

        // Other stored data conflicts only if this group would start empty, and this process has never opened that data.
        return existsLocally || conversionSource is not null ? null : storedGroups.Find(candidate => !localGroups.WasOpen(candidate.Id));
    }

    private DiscoveredGroup? FindConflictOnPeers(
        GroupId id, Safety safety, IReadOnlyList<DiscoveredGroup> peerGroups, bool existsLocally, bool hasConversionSource)
    {
        bool CanConflict(DiscoveredGroup group) => group.Id != id && !localGroups.WasOpen(group.Id) && !PeerHasBoth(peerGroups, group, id);

        // Collect the rivals: the other bootstrapped groups of this name. At most one of them is reported as the conflict.
        var others = peerGroups.Where(CanConflict).ToList();
        var rivals = others.Where(static group => group.HasFlags(GroupStateFlags.Bootstrapped)).GroupBy(static group => group.Id)
            .Select(static peers => new Rival(peers.First(), peers.Count()))
            .ToList();
        if (_lastConflict is not null && CanConflict(_lastConflict.Group))
            rivals.Add(_lastConflict);

        // Any rival blocks a group that does not exist yet. An existing group stops only in the cases that ShouldYield describes.
        var peerCount = peerGroups.Count(candidate => candidate.Id == id && candidate.HasFlags(GroupStateFlags.Bootstrapped));
        var exists = existsLocally || peerCount > 0;
        var memberCount = peerCount + 1; // includes this node
        var conflict = rivals.Where(rival => !exists || ShouldYield(rival, safety, memberCount)).MaxBy(static rival => rival.MemberCount);

        // With a conversion source, do not remember a conflict with the Available group: once its members stop, the conversion can start.
        _lastConflict = hasConversionSource && conflict?.Group.Id == definition.IdWithoutSafety ? null : conflict;
        if (conflict is not null)
            return conflict.Group;
        if (exists || id != definition.IdWithoutSafety)
            return null;

        // Peers that are configured for Majority mode conflict with an Available node even before they have bootstrapped. Otherwise, in a
        // first deployment, the Available node would come online long before they do.
        return others.Find(candidate => candidate.HasFlags(GroupStateFlags.Voter) && definition.MatchesIgnoringSafety(candidate));
    }

    /// <summary>
    /// Whether the local group must stop because a rival also exists. A group stops only if a single node can bootstrap it, because such a
    /// group was probably created by accident. The side with fewer members stops, unless the other side cannot.
    /// </summary>
    private bool ShouldYield(Rival rival, Safety safety, int memberCount)
    {
        // The conflict is uncertain if the rival was started on purpose (AllowsEmptyStart), or its peer announces no settings (Inferred).
        if (safety.VoterCount > 1 || rival.Group.HasFlags(GroupStateFlags.AllowsEmptyStart) || rival.Group.HasFlags(GroupStateFlags.Inferred))
            return false;
        var facesRunningQuorum = safety == Safety.Available && rival.Group.IsRunning && rival.Group.Safety != Safety.Available;

        // A rival with several voters never stops, and a host does not see the groups of other families.
        if (facesRunningQuorum && (rival.Group.Safety?.VoterCount > 1 || rival.Group.Record?.Relation == NameRelation.HostedGroup))
            return true;
        if (rival.MemberCount != memberCount)
            return rival.MemberCount > memberCount;
        return facesRunningQuorum || (safety.VoterCount == 0 && definition.MatchesIgnoringSafety(rival.Group)); // in a tie, only an Available group stops
    }

    private static bool PeerHasBoth(IReadOnlyList<DiscoveredGroup> peerGroups, DiscoveredGroup group, GroupId other) =>
        peerGroups.Any(candidate => candidate.Peer == group.Peer && candidate.Id == other);

    private sealed record Rival(DiscoveredGroup Group, int MemberCount);
}
