using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Placing;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Decides which members of a Raft group vote: at bootstrap, after a resize, and when a voter leaves (docs/protocol/groups.md#choosing-voters).
/// New voters come from the <i>standbys</i>, the members that could vote but do not yet. Members with a disk are preferred, because the
/// group needs them to survive a restart. The second goal is to spread the voters over zones (failure domains) and hosts.
/// </summary>
/// <remarks>
/// <para>A member that shuts down passes through the departure phases None (it is <i>staying</i>), Announced (shutdown has begun) and Final
/// (it may stop at any moment). The phase of a disconnected member is null.</para>
/// <para>A diskless voter that stops loses its state and its vote permanently. If two of three such voters stopped, the third could never form
/// a quorum again. The leader therefore <i>drops</i> them first: it removes them without a replacement. The voter set is then <i>reduced</i>.
/// The remaining voter can lead and add new voters, but writes are rejected until the set again has a majority of its target size (2 of 3).</para>
/// </remarks>
internal sealed class VoterSelection(RaftSettings settings, BondTable bonds, ConfigLog configs, KnownMembers knownMembers, DepartureTracker departure)
{
    private readonly List<(string? Zone, string? Host)> _sites = []; // reused, because the leader compares costs in every step

    public bool UsesDisks
    {
        get
        {
            foreach (var member in configs.Current?.Members ?? [])
            {
                if (knownMembers.HasDisk(member) == true)
                    return true;
            }

            return false;
        }
    }

    private bool QuorumNeedsDisklessVoters => configs.Current is { } voterSet && voterSet.Members.Count(HasDisk) < configs.QuorumSize;

    /// <summary>Whether a member has a disk. If that is unknown, a disk is assumed when any other voter has a disk.</summary>
    public bool HasDisk(GroupMember member) => knownMembers.HasDisk(member) ?? UsesDisks;

    /// <inheritdoc cref="KnownMembers.HasExitedWithoutDisk"/>
    public bool HasExitedWithoutDisk(GroupMember member) => knownMembers.HasExitedWithoutDisk(member);

    /// <summary>A voter with a disk may be replaced only by a standby with a disk, so that the group can still restart.</summary>
    public bool MayReplace(BondView standby, GroupMember voter) => standby.IsDurable || !HasDisk(voter);

    /// <summary>Whether a standby counts as available when the target size is raised. If all voters have disks, it needs a disk too.</summary>
    public bool CountsTowardLargerTarget(BondView standby, VoterSet voterSet) => voterSet.Members.Any(voter => MayReplace(standby, voter));

    /// <summary>
    /// Whether a standby may join a voter set that is below its target size. Unless the set is reduced, a diskless standby may join only if
    /// no standby has a disk.
    /// </summary>
    public bool MayFillVacancy(BondView standby, VoterSet voterSet)
    {
        // While a voter with a disk is leaving, a reduced set omits diskless voters (see GetDroppableVoters). Do not add them back yet.
        if (configs.IsReduced && !standby.IsDurable && voterSet.Members.Any(member => HasDisk(member) && departure.GetPhase(member) > DeparturePhase.None))
            return false;
        return configs.IsReduced || standby.IsDurable
            || !bonds.Any(voterSet, static (voters, bond) => bond is { IsStayingVoterOrStandby: true, IsDurable: true } && !voters.Contains(bond.Member));
    }

    /// <summary>Whether a standby that could replace the voter has disconnected recently and may return.</summary>
    public bool ExpectsReplacement(GroupMember voter) => knownMembers.ExpectsStandby(HasDisk(voter));

    /// <summary>
    /// Returns a member's sort key. Fields are compared in order, and the member with the lowest key is added first and removed last.
    /// Keeping the leader (this node) matters more than zone balance, because removing the leader causes an election, and an
    /// overrepresented zone always has another voter that can be removed.
    /// </summary>
    public (bool IsLeaving, bool LacksDisk, bool IsFollower, int ZonePeerCount, int HostPeerCount, GroupMember Member) GetRank(
        GroupMember member, VoterSet voterSet)
    {
        var (diskless, sameZone, sameHost) = GetCost(member, voterSet);
        return (departure.GetPhase(member) is > DeparturePhase.None, diskless > 0, member != settings.Member, sameZone, sameHost, member);
    }

    /// <summary>Returns the <see cref="Placement.GetCost"/> of a member beside the other voters that are connected and staying.</summary>
    public (int Diskless, int SameZone, int SameHost) GetCost(GroupMember member, VoterSet voterSet, GroupMember? replacedVoter = null)
    {
        _sites.Clear();
        foreach (var voter in voterSet.Members)
        {
            if (voter != member && voter != replacedVoter && IsStaying(voter))
                _sites.Add(GetSite(voter));
        }

        return Placement.GetCost(HasDisk(member), GetSite(member), _sites);
    }

    /// <summary>Chooses the first voter set, which need not contain the leader.</summary>
    public VoterSet ChooseInitialVoters(IReadOnlyCollection<GroupMember> eligibleMembers)
    {
        // Names break ties before ids do, because the placement would otherwise move these votes to the lowest ordinals within a minute.
        var candidates = eligibleMembers.OrderBy(member => bonds.Find(member)?.Profile.Name, Placement.NameOrder).ThenBy(static member => member).ToList();
        var voterSet = new VoterSet([]);
        while (voterSet.Count < settings.InitialVoterCount)
            voterSet = voterSet.With(candidates.Where(member => !voterSet.Contains(member)).MinBy(member => GetRank(member, voterSet) with { Member = default }));
        return voterSet;
    }

    /// <summary>
    /// Returns the members that may be removed from an oversized voter set. A voter with a disk may be removed only if a voter with a disk
    /// was just added, or if all voters have disks.
    /// </summary>
    public GroupMember[] GetRemovableVoters(VoterSet voterSet)
    {
        GroupMember[] disklessVoters = [.. voterSet.Members.Where(member => !HasDisk(member))];
        var hasGainedDisk = configs.Last is { Change: ConfigChangeKind.Add } last && HasDisk(last.Subject);
        return hasGainedDisk || disklessVoters.Length == 0 ? [.. voterSet.Members] : disklessVoters;
    }

    /// <summary>
    /// Whether a voter's departure could cause a permanent loss of quorum. Such a voter needs the leader's permission to stop, because only
    /// the leader knows whether the other voters suffice.
    /// </summary>
    public bool NeedsPermissionToStop(GroupMember voter) => !HasDisk(voter) || QuorumNeedsDisklessVoters;

    /// <summary>
    /// Returns the next voter to remove without a replacement, or null. An ordinary rolling update of three or more voters needs no such
    /// removal.
    /// </summary>
    public GroupMember? FindVoterToDrop(VoterSet voterSet)
    {
        var eligibleMembers = GetDroppableVoters(voterSet);
        if (eligibleMembers.Length == 0 || eligibleMembers.Length == voterSet.Count)
            return null;

        // Drop one of the eligible members, provided that all other voters could lead the reduced set. False sorts first, so the order is:
        // disconnected or Final, then Announced, then diskless. Among equal voters, this node is dropped last.
        return voterSet.Members.Except(eligibleMembers).All(IsStayingOrAnnounced)
            ? eligibleMembers.MinBy(member => (IsStayingOrAnnounced(member), IsStaying(member), HasDisk(member), member == settings.Member))
            : null;
    }

    // Voters are dropped until the quorum is safe: either the staying voters form a quorum, or the voters with disks do, which keep
    // their votes across a restart.
    private GroupMember[] GetDroppableVoters(VoterSet voterSet)
    {
        // The quorum is safe. A set that is already reduced still drops its diskless voters that are leaving or disconnected.
        if (!QuorumNeedsDisklessVoters || voterSet.Members.Count(IsStaying) >= configs.QuorumSize)
            return configs.IsReduced ? [.. voterSet.Members.Where(member => !HasDisk(member) && !IsStaying(member))] : [];

        // The quorum is at risk. Drop:
        // - Voters with disks that are disconnected or Final. A small set needs every vote, so they would block further changes.
        // - Diskless voters that are leaving or disconnected.
        // - All diskless voters, if a voter with a disk has announced its shutdown. The voters with disks then form a quorum when it returns.
        var keepsOnlyDisks = voterSet.Members.Any(member => HasDisk(member) && departure.GetPhase(member) == DeparturePhase.Announced);
        return [.. voterSet.Members.Where(member => HasDisk(member)
            ? !IsStayingOrAnnounced(member)
            : keepsOnlyDisks || !IsStaying(member))];
    }

    private bool IsStaying(GroupMember member) => departure.GetPhase(member) == DeparturePhase.None;

    private bool IsStayingOrAnnounced(GroupMember member) => departure.GetPhase(member) is { } phase && phase < DeparturePhase.Final;

    private (string? Zone, string? Host) GetSite(GroupMember member) =>
        member == settings.Member ? (settings.Zone, settings.Host) : bonds.Find(member) is { } bond ? (bond.Profile.Zone, bond.Profile.Host) : default;
}
