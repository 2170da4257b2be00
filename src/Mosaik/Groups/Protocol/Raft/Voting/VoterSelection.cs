using Mosaik.Groups.Protocol.Raft.Leaving;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Majority: the rules that choose voters at the bootstrap, in a handover, for a replacement and when the group is resized
/// (docs/protocol/groups.md#choosing-voters). A member without a disk never replaces a voter with a disk, because the group could then not
/// restart.
/// </summary>
internal sealed class VoterSelection(RaftSettings settings, BondTable bonds, ConfigLog configs, KnownMembers known, Departure departure)
{
    private readonly Zones _zones = new(settings, bonds);

    /// <summary>Whether a current voter is known to have a disk.</summary>
    public bool UsesDisks
    {
        get
        {
            foreach (var member in configs.Current?.Members ?? [])
            {
                if (known.HasDisk(member) == true)
                    return true;
            }

            return false;
        }
    }

    private bool DependsOnMemory => configs.Current?.Members.Count(HasDisk) < configs.Quorum;

    /// <summary>Whether a member has a disk. A voter that this node has never met is assumed to have one if another voter has.</summary>
    public bool HasDisk(GroupMember member) => known.HasDisk(member) ?? UsesDisks;

    /// <summary>Whether a standby may take a voter's place.</summary>
    public bool MayReplace(BondView standby, GroupMember voter) => standby.IsDurable || !HasDisk(voter);

    /// <summary>Whether a standby counts toward a larger voter count. A group that is entirely on disks stays so.</summary>
    public bool MayEnlarge(BondView standby, VoterSet voterSet) => voterSet.Members.Any(voter => MayReplace(standby, voter));

    /// <summary>Whether a standby may take a vacant place. As at the bootstrap, a member without a disk gets it only if no disk is available.</summary>
    public bool MayFillVacancy(BondView standby, VoterSet voterSet)
    {
        // The addition would undo a reduction of the set to the voters with disks.
        if (configs.IsReduced && !standby.IsDurable && voterSet.Members.Any(member => HasDisk(member) && departure.PhaseOf(member) > DeparturePhase.None))
            return false;
        var (reachable, isDiskAvailable) = (voterSet.Count, false);
        foreach (var bond in bonds)
        {
            if (bond.IsStayingVoter && !voterSet.Contains(bond.Member))
                (reachable, isDiskAvailable) = (reachable + 1, isDiskAvailable || bond.IsDurable);
        }

        // An earlier version commits with a plain majority, so it joins a reduced set only if the set can grow until that is enough.
        return configs.IsReduced
            ? standby.SupportsReduction || reachable / 2 >= settings.TargetSizeOf(voterSet) / 2
            : standby.IsDurable || !isDiskAvailable;
    }

    /// <summary>Whether a standby that could take a voter's place has lost its bond recently, and may return.</summary>
    public bool ExpectsStandbyFor(GroupMember voter) => known.ExpectsStandby(HasDisk(voter));

    /// <summary>
    /// Ranks this node or a bonded member; the lowest rank is added first and removed last. Leadership has priority over zone balance,
    /// because removing the leader costs an election, and a crowded zone always has another voter.
    /// </summary>
    public (bool IsLeaving, bool LacksDisk, bool IsFollower, int Crowding, GroupMember Member) Rank(GroupMember member, VoterSet voterSet) =>
        (departure.PhaseOf(member) > DeparturePhase.None, !HasDisk(member), member != settings.Member, Crowding(member, voterSet), member);

    /// <summary>Chooses the first voter set, which need not contain the leader.</summary>
    public VoterSet ChooseFirst(IReadOnlyCollection<GroupMember> candidates)
    {
        var voterSet = new VoterSet([]);
        while (voterSet.Count < settings.Voters)
            voterSet = voterSet.With(candidates.Where(member => !voterSet.Contains(member)).MinBy(member => Rank(member, voterSet)));
        return voterSet;
    }

    /// <summary>
    /// Whether a standby should displace a voter: it adds a disk, or its zone has at least two voters fewer than another. Each swap adds a disk
    /// or evens out the zones, so swaps terminate.
    /// </summary>
    public bool Improves(BondView standby, VoterSet voterSet)
    {
        foreach (var member in voterSet.Members)
        {
            if (standby.IsDurable != HasDisk(member))
                return standby.IsDurable;
        }

        return _zones.AreSeveral && _zones.OtherVotersInZone(standby.Member, voterSet) < _zones.MaxOtherVotersInZone(voterSet);
    }

    /// <summary>Whether a member that was just added is a better voter than another member of the enlarged set.</summary>
    public bool Displaces(GroupMember added, GroupMember voter, VoterSet voterSet) =>
        HasDisk(added) == HasDisk(voter) ? Crowding(voter, voterSet) > Crowding(added, voterSet) : HasDisk(added);

    /// <summary>
    /// The members that may be removed from an oversized voter set. Voters with disks qualify only if one has just been added, or if all
    /// voters have disks.
    /// </summary>
    public GroupMember[] Removable(VoterSet voterSet)
    {
        GroupMember[] diskless = [.. voterSet.Members.Where(member => !HasDisk(member))];
        var hasGainedDisk = configs.Last is { Change: ConfigChangeKind.Add } last && HasDisk(last.Subject);
        return hasGainedDisk || diskless.Length == 0 ? [.. voterSet.Members] : diskless;
    }

    /// <summary>Whether a voter's departure could end the quorum permanently. Only a leader knows whether the other voters can spare it.</summary>
    public bool NeedsRelease(GroupMember voter) => !HasDisk(voter) || DependsOnMemory;

    /// <summary>The next voter to remove without a replacement, or null. An ordinary rolling update of three or more voters removes none.</summary>
    public GroupMember? NextToDrop(VoterSet voterSet)
    {
        var gone = Droppable(voterSet);
        if (gone.Length == 0 || gone.Length == voterSet.Count)
            return null;
        foreach (var bond in bonds)
        {
            if (bond.Profile.DesiredVoters is null)
                return null; // this member cannot read a target size
        }

        return voterSet.Members.Except(gone).All(CanLeadReducedSet)
            ? gone.MinBy(member => (IsAvailable(member), IsStaying(member), HasDisk(member), member == settings.Member))
            : null;
    }

    // A voter without a disk never returns, and cannot hand over its vote while there is no quorum. Before the quorum is lost, the set is
    // therefore reduced until the staying voters, or those with disks, form a quorum. Absent voters with disks are removed too, because one
    // step of the reduction needs every voter.
    private GroupMember[] Droppable(VoterSet voterSet)
    {
        if (!DependsOnMemory || voterSet.Members.Count(IsStaying) >= configs.Quorum)
            return configs.IsReduced ? [.. voterSet.Members.Where(member => !HasDisk(member) && !IsStaying(member))] : [];
        var keepsOnlyDisks = voterSet.Members.Any(member => HasDisk(member) && departure.PhaseOf(member) == DeparturePhase.Announced);
        return [.. voterSet.Members.Where(member => HasDisk(member) ? !IsAvailable(member) : keepsOnlyDisks || !IsStaying(member))];
    }

    private bool IsStaying(GroupMember member) => departure.PhaseOf(member) == DeparturePhase.None;

    private bool IsAvailable(GroupMember member) => departure.PhaseOf(member) < DeparturePhase.Final;

    // A leader of an earlier version would acknowledge writes with too few voters.
    private bool CanLeadReducedSet(GroupMember member) => IsAvailable(member) && bonds.Find(member) is not { SupportsReduction: false };

    private int Crowding(GroupMember member, VoterSet voterSet) => _zones.OtherVotersInZone(member, voterSet, countsSelf: departure.Phase == DeparturePhase.None);
}
