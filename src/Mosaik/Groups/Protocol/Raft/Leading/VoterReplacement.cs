using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Placing;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Chooses the Raft leader's next membership change, to keep the voter set at its target size (docs/protocol/groups.md#replacing-voters).
/// A voter is replaced by a <i>standby</i> (a non-voting member that can become a voter) if the voter is lost or leaving, or if the standby
/// is a better choice. A replacement takes two log entries, for example {A, B, C} to {A, B, C, D} to {A, B, D}.
/// </summary>
/// <remarks>
/// <para>A voter is <i>present</i> while the leader has a connection (a bond) to it, and <i>absent</i> otherwise. An absent voter is
/// <i>lost</i> if it has restarted without its state or as a learner, has left gracefully (departed), has exited without a disk, or has been
/// absent for too long.</para>
/// <para><c>departure.GetPhase</c> returns None (staying), Announced (leaving), Final (leaving at any moment) or null (absent).</para>
/// <para>A voter with a disk may be replaced only by a standby with a disk (see <see cref="VoterSelection"/>).</para>
/// </remarks>
internal sealed class VoterReplacement(
    RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, LostVoters lostVoters, VoterProgress progress,
    DepartureTracker departure, VoteHandover leavingVoterHandover)
{
    private readonly VoterSelection _selection = departure.Selection;
    private readonly VoterCountAgreement _targetSizeAgreement = new(settings, bonds);

    private (GroupMember Member, VoterRemoval Reason)? _lastProposedRemoval;
    private PlacementStep.Swap? _plannedSwap;

    // The commit indices at the last two heartbeats. A standby is caught up if it has reached the older index. Until two heartbeats have
    // been sent, it must reach the current commit index.
    private ulong _commitAtLastHeartbeat = ulong.MaxValue;
    private ulong _commitAtPreviousHeartbeat = ulong.MaxValue;

    public void OnHeartbeat(ulong commitIndex)
    {
        _commitAtPreviousHeartbeat = _commitAtLastHeartbeat;
        _commitAtLastHeartbeat = commitIndex;
    }

    /// <summary>The membership change that is due and can be committed, or null.</summary>
    public ConfigEntry? GetNextConfigChange(ulong commitIndex, PlacementStep.Swap? plannedSwap)
    {
        _plannedSwap = plannedSwap;
        if (configs.Current is not { } voterSet)
            return null;
        var size = settings.GetTargetSize(voterSet);
        if (ProposeResize(voterSet, size, commitIndex) is { } resize)
            return resize;

        // A shutdown may require removing a voter even though no standby replaces it. The voter set is then called reduced.
        var mayReduce = voterSet.Count <= size && leavingVoterHandover.MayShrinkVoterSet(voterSet);
        if (mayReduce && ProposeRemovalWithoutReplacement(voterSet, size) is { } reduction && CanCommit(reduction))
            return reduction;
        if (voterSet.Count < size)
            return ProposeFillVacancy(voterSet, commitIndex);

        // A set at its target size starts a replacement by adding a standby. A larger set completes the replacement by removing a voter.
        var change = voterSet.Count <= size ? ProposeAdd(voterSet, commitIndex) : ProposeRemove(voterSet);
        return change is not null && CanCommit(change) ? change : null;
    }

    /// <summary>Records that a voter's removal is committed. Returns the reason if this leader proposed it.</summary>
    public VoterRemoval? OnVoterRemoved(GroupMember member)
    {
        if (!IsPresent(member))
            progress.Remove(member);
        return _lastProposedRemoval is { } removal && removal.Member == member ? removal.Reason : null;
    }

    public bool IsResponsive(GroupMember member) => member == settings.Member || (bonds.HasVoter(member)
        && progress.GetLastContactTime(member) is { } lastContactAt && step.Now - lastContactAt <= settings.BaseElectionTimeout);

    private bool IsPresent(GroupMember member) => member == settings.Member || bonds.HasVoter(member);

    // Proposes a new target size if enough members are configured with it. The entry keeps the same voters, and later entries add or
    // remove one voter at a time.
    private ConfigEntry? ProposeResize(VoterSet voterSet, int size, ulong commitIndex)
    {
        var desiredSize = _targetSizeAgreement.GetTargetCount(size);

        // In a reduced set, a write still needs a majority of the target size. A resize entry ends that protection, so a majority of the
        // remaining voters must also be a majority of the new size.
        var isQuorumTooSmall = configs.IsReduced && voterSet.QuorumSize <= desiredSize / 2;
        if (desiredSize == size || isQuorumTooSmall || !CanCommit(CreateResizeEntry(voterSet, desiredSize)))
            return null;

        // Grow only if the staying voters and the standbys can fill the larger set.
        var availableCount = 0;
        foreach (var member in voterSet.Members)
            availableCount += departure.GetPhase(member) == DeparturePhase.None ? 1 : 0;
        foreach (var bond in bonds)
            availableCount += IsCaughtUpStandby(bond, voterSet, commitIndex) && _selection.CountsTowardLargerTarget(bond, voterSet) ? 1 : 0;
        return desiredSize < size || availableCount >= desiredSize ? CreateResizeEntry(voterSet, desiredSize) : null;
    }

    private ConfigEntry CreateResizeEntry(VoterSet voterSet, int size) =>
        new(ConfigChangeKind.Resize, settings.Member, new VoterSet(voterSet.Members, size));

    // Removal without replacement requires an explicit target size in the configuration. If there is none, propose that size first.
    private ConfigEntry? ProposeRemovalWithoutReplacement(VoterSet voterSet, int size)
    {
        if (_selection.FindVoterToDrop(voterSet) is not { } voterToDrop)
            return null;
        _lastProposedRemoval = (voterToDrop, GetRemovalReason(voterToDrop));
        return voterSet.TargetSize is null
            ? CreateResizeEntry(voterSet, size)
            : new ConfigEntry(ConfigChangeKind.Remove, voterToDrop, voterSet.Without(voterToDrop));
    }

    // Adds a standby to an undersized voter set. The entry's kind determines the quorum rule. With Add, a reduced set stays reduced until
    // it is full. With Rebuild, a set that grows after a forced recovery or a resize uses an ordinary majority.
    private ConfigEntry? ProposeFillVacancy(VoterSet voterSet, ulong commitIndex)
    {
        BondView? choice = null;
        foreach (var bond in bonds)
        {
            // CanTakeOver means that the standby has all entries that were committed when a voter asked to leave.
            var isReady = IsCaughtUpStandby(bond, voterSet, commitIndex) || leavingVoterHandover.CanTakeOver(bond, voterSet);
            if (isReady && _selection.MayFillVacancy(bond, voterSet) && CanCommit(CreateAddEntry(bond)))
                choice = ChooseBetter(choice, bond, voterSet);
        }

        return choice is null ? null : CreateAddEntry(choice);

        ConfigEntry CreateAddEntry(BondView bond) =>
            new(configs.IsReduced ? ConfigChangeKind.Add : ConfigChangeKind.Rebuild, bond.Member, voterSet.With(bond.Member));
    }

    private ConfigEntry? ProposeAdd(VoterSet voterSet, ulong commitIndex)
    {
        var choice = FindStandbyForLostVoter(voterSet, commitIndex) ?? FindStandbyForLeavingVoter(voterSet)
            ?? FindStandbyForRebalance(voterSet, commitIndex);
        return choice is null || IsReservedForDurableVoter(choice, voterSet)
            ? null
            : new ConfigEntry(ConfigChangeKind.Add, choice.Member, voterSet.With(choice.Member));
    }

    private BondView? FindStandbyForLostVoter(VoterSet voterSet, ulong commitIndex)
    {
        BondView? choice = null;
        foreach (var member in voterSet.Members)
        {
            if (GetLossReason(member) is null)
                continue;
            foreach (var bond in bonds)
            {
                if (!IsCaughtUpStandby(bond, voterSet, commitIndex) || !_selection.MayReplace(bond, member))
                    continue;

                // Prefer the restarted node with the lost voter's peer id.
                if (bond.Peer == member.PeerId)
                    return bond;
                choice = ChooseBetter(choice, bond, voterSet);
            }
        }

        return choice;
    }

    private BondView? FindStandbyForLeavingVoter(VoterSet voterSet)
    {
        if (!leavingVoterHandover.HasLeaveRequest)
            return null;
        BondView? choice = null;
        foreach (var bond in bonds)
        {
            if (leavingVoterHandover.CanTakeOver(bond, voterSet))
                choice = ChooseBetter(choice, bond, voterSet);
        }

        return choice;
    }

    /// <summary>Finds a standby that improves a voter set whose members are all present and staying.</summary>
    private BondView? FindStandbyForRebalance(VoterSet voterSet, ulong commitIndex)
    {
        if (bonds.Count < voterSet.Count)
            return null; // the other voters and one standby cannot all be connected
        foreach (var member in voterSet.Members)
        {
            if (departure.GetPhase(member) != DeparturePhase.None)
                return null;
        }

        if (_plannedSwap is { } swap && voterSet.Contains(swap.Removed) && !voterSet.Contains(swap.Added)
            && bonds.Find(swap.Added) is { IsStayingVoterOrStandby: true } planned)
            return planned;

        // A missing disk and a crowded zone are corrected without the delays and measurements of the placement. Only a disk displaces the leader.
        var worst = _selection.GetRank(voterSet.Members[0], voterSet);
        foreach (var voter in voterSet.Members.AsSpan()[1..])
            worst = _selection.GetRank(voter, voterSet) is var rank && rank.CompareTo(worst) > 0 ? rank : worst;
        var limit = (worst.LacksDisk ? 1 : 0, worst.IsFollower ? worst.ZonePeerCount : 0, 0);
        BondView? choice = null;
        foreach (var bond in bonds)
        {
            var isReady = IsCaughtUpStandby(bond, voterSet, commitIndex) && IsResponsive(bond.Member);
            if (isReady && _selection.GetCost(bond.Member, voterSet, worst.Member).CompareTo(limit) < 0 && HaveAllResponded(voterSet.Members, bond))
                choice = ChooseBetter(choice, bond, voterSet);
        }

        return choice;
    }

    // A crashed voter can still look connected, and the standby may be its only possible replacement. Before using the standby for anything
    // else, check that the voters have responded since the standby connected.
    private bool HaveAllResponded(IEnumerable<GroupMember> voters, BondView standby) =>
        voters.All(member => member == settings.Member || progress.HasRespondedSinceStandbyConnected(member, standby.Member));

    // If only some voters are durable, a durable standby is saved for them until they have all proved to be alive. The reservation ends
    // when a leaving member's shutdown is about to time out (IsUrgent).
    private bool IsReservedForDurableVoter(BondView standby, VoterSet voterSet)
    {
        if (!standby.IsDurable || departure.IsUrgent || voterSet.Members.All(_selection.HasDisk))
            return false;
        var connectedDurableVoters = voterSet.Members.Where(member => _selection.HasDisk(member) && IsPresent(member));
        return !HaveAllResponded(connectedDurableVoters, standby);
    }

    // A member with a lower rank is a better voter.
    private BondView ChooseBetter(BondView? best, BondView next, VoterSet voterSet) =>
        best is null || _selection.GetRank(next.Member, voterSet).CompareTo(_selection.GetRank(best.Member, voterSet)) < 0 ? next : best;

    private bool IsCaughtUpStandby(BondView bond, VoterSet voterSet, ulong commitIndex)
    {
        if (!bond.IsVoterOrStandby || voterSet.Contains(bond.Member) || bond.Departure != DeparturePhase.None)
            return false;
        return progress.GetLastContactTime(bond.Member) is not null
            && progress.GetMatchIndex(bond.Member) >= Math.Min(commitIndex, _commitAtPreviousHeartbeat);
    }

    // Chooses the voter to remove from an oversized set. The numbered cases are in order of preference.
    private ConfigEntry? ProposeRemove(VoterSet voterSet)
    {
        // 1. A lost voter.
        (GroupMember Member, VoterRemoval Reason)? choice = null;
        var isAnyAbsent = false;
        var removableVoters = _selection.GetRemovableVoters(voterSet);
        foreach (var member in removableVoters)
        {
            if (GetLossReason(member) is { } reason)
            {
                if (choice is not { } best || IsRemovedBefore(member, reason, best.Member, best.Reason))
                    choice = (member, reason);
            }
            else if (!IsPresent(member))
            {
                isAnyAbsent = true;
            }
        }

        // 2. A briefly absent voter, but only if the set is shrinking and not completing a replacement.
        var isReplacing = configs.Last?.Change == ConfigChangeKind.Add;
        if (choice is null && isAnyAbsent && !isReplacing)
            choice = (removableVoters.First(member => !IsPresent(member)), VoterRemoval.Absent);

        // 3. A leaving voter. In cases 1 to 3, an absent or leaving voter with a disk goes before a voter without a disk.
        choice ??= FindLeavingVoter(removableVoters);
        if (choice is { } first && !_selection.HasDisk(first.Member))
            choice = FindAbsentOrLeavingDurableVoter(removableVoters) ?? choice;

        // 4. The worst-ranked voter, but only if all are present. Otherwise wait until the absent voter returns or is lost.
        if (choice is null && isAnyAbsent)
            return null;
        var worst = removableVoters.MaxBy(member => _selection.GetRank(member, voterSet));
        choice ??= isReplacing ? ChooseVoterToDisplace(worst, voterSet) : (worst, VoterRemoval.Surplus);

        _lastProposedRemoval = choice;
        var removedVoter = choice.Value.Member;
        return voterSet.Contains(removedVoter) ? new ConfigEntry(ConfigChangeKind.Remove, removedVoter, voterSet.Without(removedVoter)) : null;
    }

    // A new voter with a disk should preferably replace an absent or leaving voter with a disk. Voters without a disk can be replaced by
    // any standby.
    private (GroupMember, VoterRemoval)? FindAbsentOrLeavingDurableVoter(GroupMember[] removableVoters)
    {
        foreach (var member in removableVoters)
        {
            if (_selection.HasDisk(member) && departure.GetPhase(member) != DeparturePhase.None)
                return (member, GetRemovalReason(member));
        }

        return null;
    }

    private VoterRemoval GetRemovalReason(GroupMember member) => GetLossReason(member) ?? departure.GetPhase(member) switch
    {
        null => VoterRemoval.Absent,
        DeparturePhase.None => VoterRemoval.Rebalanced,
        _ => VoterRemoval.Leaving,
    };

    // False sorts first, so this prefers voters that may stop at any moment, then voters without a disk. Among equals, the leader comes
    // last, so that leadership changes only once.
    private (GroupMember, VoterRemoval)? FindLeavingVoter(GroupMember[] removableVoters)
    {
        GroupMember[] leavingVoters = [.. removableVoters.Where(m => departure.GetPhase(m) is not (null or DeparturePhase.None))];
        if (leavingVoters.Length == 0)
            return null;
        var first = leavingVoters.MinBy(m => (departure.GetPhase(m) != DeparturePhase.Final, _selection.HasDisk(m), m == settings.Member));
        return (first, VoterRemoval.Leaving);
    }

    // A voter was added although none is absent or leaving. Removes the voter that the placement has chosen, or else the
    // worst voter if the added voter is better, or else the added voter.
    private (GroupMember, VoterRemoval) ChooseVoterToDisplace(GroupMember worst, VoterSet voterSet)
    {
        var addedVoter = configs.Last?.Subject ?? default;
        if (_plannedSwap is { } swap && swap.Added == addedVoter && voterSet.Contains(swap.Removed))
            return (swap.Removed, VoterRemoval.Rebalanced);
        var isImprovement = _selection.GetCost(addedVoter, voterSet).CompareTo(_selection.GetCost(worst, voterSet)) < 0;
        return isImprovement ? (worst, VoterRemoval.Rebalanced) : (addedVoter, VoterRemoval.Surplus);
    }

    // VoterRemoval is declared in removal order: restarted (Superseded), departed, exited, absent. Among absent voters, the one that has been
    // absent longest goes first. On a tie, the caller keeps the voter that it saw first, which has the smaller id.
    private bool IsRemovedBefore(GroupMember member, VoterRemoval reason, GroupMember other, VoterRemoval otherReason)
    {
        if (reason != otherReason)
            return reason < otherReason;
        return reason == VoterRemoval.Absent && GetAbsenceStart(member) < GetAbsenceStart(other);
    }

    /// <summary>Why a voter counts as lost; null if it is present, or has not been absent for long enough.</summary>
    private VoterRemoval? GetLossReason(GroupMember member)
    {
        if (IsPresent(member))
            return null;
        if (bonds.Contains(member.PeerId) || member.PeerId == settings.LocalId)
            return VoterRemoval.Superseded; // the voter's node has restarted without its state, or as a learner
        if (lostVoters.HasDeparted(member))
            return VoterRemoval.Departed;
        var isInfinite = settings.VoterReplacementDelay < TimeSpan.Zero;
        if (!isInfinite && _selection.HasExitedWithoutDisk(member))
            return VoterRemoval.Exited; // only a hint, so an infinite delay disables it; a wrong hint turns a voter into a standby
        return !isInfinite && step.Now - GetAbsenceStart(member) >= settings.VoterReplacementDelay ? VoterRemoval.Absent : null;
    }

    private TimeSpan GetAbsenceStart(GroupMember member) => lostVoters.GetAbsenceStart(member, progress.ElectedAt);

    // A change that cannot be committed would block the group permanently.
    private bool CanCommit(ConfigEntry proposal)
    {
        var responsiveCount = 0;
        foreach (var member in proposal.VoterSet.Members)
            responsiveCount += IsResponsive(member) && departure.GetPhase(member) != DeparturePhase.Final ? 1 : 0;
        return responsiveCount >= proposal.GetQuorumSize();
    }
}
