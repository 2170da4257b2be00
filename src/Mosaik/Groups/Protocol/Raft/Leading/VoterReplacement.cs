using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Chooses the leader's next membership change in Majority mode. A voter is replaced if it is lost or leaving, or if a standby (a member
/// that can become a voter) is a better choice. Each replacement takes two log entries: the first adds the standby, and the second removes
/// the voter (docs/protocol/groups.md#replacing-voters).
/// </summary>
internal sealed class VoterReplacement(
    RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, LostVoters absences, VoterProgress progress, Departure departure,
    VoteHandover handover)
{
    private readonly VoterSelection _selection = departure.Selection;
    private readonly SizeAgreement _agreement = new(settings, bonds);

    private (GroupMember Member, VoterRemoval Reason)? _removal;

    // The commit indices at the last two heartbeats. A standby is caught up if it has reached the older index. Until two heartbeats have
    // been sent, it must reach the current commit index.
    private ulong _commitAtTick = ulong.MaxValue;
    private ulong _commitAtPreviousTick = ulong.MaxValue;

    public void OnHeartbeat(ulong committed)
    {
        _commitAtPreviousTick = _commitAtTick;
        _commitAtTick = committed;
    }

    /// <summary>The membership change that is due and can be committed, or null.</summary>
    public ConfigEntry? Next(ulong committed)
    {
        if (configs.Current is not { } voterSet)
            return null;
        var size = settings.TargetSizeOf(voterSet);
        if (ProposeResize(voterSet, size, committed) is { } resize)
            return resize;
        if (voterSet.Count <= size && handover.MayReduce(voterSet) && ProposeReduction(voterSet, size) is { } reduction && CanCommit(reduction))
            return reduction;
        if (voterSet.Count < size)
            return ProposeRebuild(voterSet, committed);
        var change = voterSet.Count <= size ? ProposeAdd(voterSet, committed) : ProposeRemove(voterSet);
        return change is not null && CanCommit(change) ? change : null;
    }

    /// <summary>Records that a voter's removal is committed. Returns the reason if this leader proposed it.</summary>
    public VoterRemoval? Removed(GroupMember member)
    {
        if (!IsPresent(member))
            progress.Remove(member);
        return _removal is { } removal && removal.Member == member ? removal.Reason : null;
    }

    private bool IsPresent(GroupMember member) => member == settings.Member || bonds.HasVoter(member);

    // A resize entry changes only the target size and keeps the same voters. Later entries then add or remove one voter at a time.
    private ConfigEntry? ProposeResize(VoterSet voterSet, int size, ulong committed)
    {
        var wanted = _agreement.Of(size);

        // A reduced voter set (one that lost voters without replacement) uses special quorum rules, which a resize entry turns off. Resize
        // such a set only if its ordinary quorum is a majority of the new size.
        if (wanted == size || (configs.IsReduced && voterSet.Quorum <= wanted / 2) || !CanCommit(Resize(voterSet, wanted)))
            return null;
        var available = 0;
        foreach (var member in voterSet.Members)
            available += departure.PhaseOf(member) == DeparturePhase.None ? 1 : 0;
        foreach (var bond in bonds)
            available += IsCandidate(bond, voterSet, committed) && _selection.MayEnlarge(bond, voterSet) ? 1 : 0;
        return wanted < size || available >= wanted ? Resize(voterSet, wanted) : null;
    }

    private ConfigEntry Resize(VoterSet voterSet, int size) => new(ConfigChangeKind.Resize, settings.Member, new VoterSet(voterSet.Members, size));

    // A voter can be removed without replacement only if the configuration has an explicit target size. If it has none, propose that size
    // first.
    private ConfigEntry? ProposeReduction(VoterSet voterSet, int size)
    {
        if (_selection.NextToDrop(voterSet) is not { } dropped)
            return null;
        _removal = (dropped, ReasonToDrop(dropped));
        return voterSet.TargetSize is null ? Resize(voterSet, size) : new ConfigEntry(ConfigChangeKind.Remove, dropped, voterSet.Without(dropped));
    }

    /// <summary>Adds a caught-up standby to a voter set that is below its target size after a recovery, a resize or a reduction.</summary>
    private ConfigEntry? ProposeRebuild(VoterSet voterSet, ulong committed)
    {
        BondView? chosen = null;
        foreach (var bond in bonds)
        {
            if ((IsCandidate(bond, voterSet, committed) || handover.CanTakeOver(bond, voterSet)) && _selection.MayFillVacancy(bond, voterSet)
                && CanCommit(Adding(bond)))
                chosen = Better(chosen, bond, voterSet);
        }

        return chosen is null ? null : Adding(chosen);

        ConfigEntry Adding(BondView bond) => new(configs.IsReduced ? ConfigChangeKind.Add : ConfigChangeKind.Rebuild, bond.Member, voterSet.With(bond.Member));
    }

    private ConfigEntry? ProposeAdd(VoterSet voterSet, ulong committed)
    {
        var chosen = ReplaceLost(voterSet, committed) ?? ReplaceLeaving(voterSet) ?? Rebalance(voterSet, committed);
        return chosen is null || IsReserved(chosen, voterSet) ? null : new ConfigEntry(ConfigChangeKind.Add, chosen.Member, voterSet.With(chosen.Member));
    }

    private BondView? ReplaceLost(VoterSet voterSet, ulong committed)
    {
        BondView? chosen = null;
        foreach (var member in voterSet.Members)
        {
            if (ReasonOf(member) is null)
                continue;
            foreach (var bond in bonds)
            {
                if (!IsCandidate(bond, voterSet, committed) || !_selection.MayReplace(bond, member))
                    continue;

                // Prefer the restarted node with the lost voter's peer id.
                if (bond.Peer == member.PeerId)
                    return bond;
                chosen = Better(chosen, bond, voterSet);
            }
        }

        return chosen;
    }

    private BondView? ReplaceLeaving(VoterSet voterSet)
    {
        if (!handover.IsRequested)
            return null;
        BondView? chosen = null;
        foreach (var bond in bonds)
        {
            if (handover.CanTakeOver(bond, voterSet))
                chosen = Better(chosen, bond, voterSet);
        }

        return chosen;
    }

    /// <summary>Finds a standby that improves a voter set whose members are all present and staying.</summary>
    private BondView? Rebalance(VoterSet voterSet, ulong committed)
    {
        if (bonds.Count < voterSet.Count)
            return null;
        foreach (var member in voterSet.Members)
        {
            if (departure.PhaseOf(member) != DeparturePhase.None)
                return null;
        }

        BondView? chosen = null;
        foreach (var bond in bonds)
        {
            if (IsCandidate(bond, voterSet, committed) && IsResponsive(bond.Member) && _selection.Improves(bond, voterSet) && HaveAllResponded(voterSet.Members, bond))
                chosen = Better(chosen, bond, voterSet);
        }

        return chosen;
    }

    // A crashed voter can still look connected, and the standby may be its only possible replacement. Before using the standby for anything
    // else, check that the voters have responded since the standby connected.
    private bool HaveAllResponded(IEnumerable<GroupMember> voters, BondView standby) =>
        voters.All(member => member == settings.Member || progress.HasRespondedSince(member, standby.Member));

    private bool IsReserved(BondView standby, VoterSet voterSet) => standby.IsDurable && !departure.IsUrgent && !voterSet.Members.All(_selection.HasDisk)
        && !HaveAllResponded(voterSet.Members.Where(member => _selection.HasDisk(member) && IsPresent(member)), standby);

    private BondView Better(BondView? best, BondView next, VoterSet voterSet) =>
        best is null || _selection.Rank(next.Member, voterSet).CompareTo(_selection.Rank(best.Member, voterSet)) < 0 ? next : best;

    private bool IsCandidate(BondView bond, VoterSet voterSet, ulong committed)
    {
        if (!bond.IsVoter || voterSet.Contains(bond.Member) || bond.Departure != DeparturePhase.None)
            return false;
        return progress.HeardAt(bond.Member) is not null
            && progress.IndexOf(bond.Member) >= Math.Min(committed, _commitAtPreviousTick);
    }

    private ConfigEntry? ProposeRemove(VoterSet voterSet)
    {
        (GroupMember Member, VoterRemoval Reason)? chosen = null;
        var isAnyAbsent = false;
        var removable = _selection.Removable(voterSet);
        foreach (var member in removable)
        {
            if (ReasonOf(member) is { } reason)
            {
                if (chosen is not { } best || IsBefore(member, reason, best.Member, best.Reason))
                    chosen = (member, reason);
            }
            else if (!IsPresent(member))
            {
                isAnyAbsent = true;
            }
        }

        var isReplacing = configs.Last?.Change == ConfigChangeKind.Add;
        if (chosen is null && isAnyAbsent && !isReplacing)
            chosen = (removable.First(member => !IsPresent(member)), VoterRemoval.Absent);
        chosen ??= NextLeaving(removable);
        if (chosen is { } first && !_selection.HasDisk(first.Member))
            chosen = NextMissingDurableVoter(removable) ?? chosen;
        if (chosen is null && isAnyAbsent)
            return null;
        var worst = removable.MaxBy(member => _selection.Rank(member, voterSet));
        _removal = chosen ?? (isReplacing ? Displaced(worst, voterSet) : (worst, VoterRemoval.Surplus));
        var removed = _removal.Value.Member;
        return voterSet.Contains(removed) ? new ConfigEntry(ConfigChangeKind.Remove, removed, voterSet.Without(removed)) : null;
    }

    // A new voter with a disk should preferably replace an absent or leaving voter with a disk. Voters without a disk can be replaced by
    // any standby.
    private (GroupMember, VoterRemoval)? NextMissingDurableVoter(GroupMember[] removable)
    {
        foreach (var member in removable)
        {
            if (_selection.HasDisk(member) && departure.PhaseOf(member) != DeparturePhase.None)
                return (member, ReasonToDrop(member));
        }

        return null;
    }

    private VoterRemoval ReasonToDrop(GroupMember member) => ReasonOf(member)
        ?? departure.PhaseOf(member) switch { null => VoterRemoval.Absent, DeparturePhase.None => VoterRemoval.Rebalanced, _ => VoterRemoval.Leaving };

    // Remove voters whose departure is final first, because they may stop at any moment. Remove the leader last, so that leadership changes
    // only once.
    private (GroupMember, VoterRemoval)? NextLeaving(GroupMember[] removable)
    {
        GroupMember[] leaving = [.. removable.Where(member => departure.PhaseOf(member) > DeparturePhase.None)];
        return leaving.Length == 0
            ? null
            : (leaving.MinBy(m => (departure.PhaseOf(m) != DeparturePhase.Final, _selection.HasDisk(m), m == settings.Member)), VoterRemoval.Leaving);
    }

    /// <summary>
    /// Chooses the voter to remove when one was added but none is missing. Removes the new voter again unless it ranks above the worst
    /// voter.
    /// </summary>
    private (GroupMember, VoterRemoval) Displaced(GroupMember worst, VoterSet voterSet)
    {
        var added = configs.Last?.Subject ?? default;
        return _selection.Displaces(added, worst, voterSet) ? (worst, VoterRemoval.Rebalanced) : (added, VoterRemoval.Surplus);
    }

    // The removal order is: restarted (superseded) voters, departed voters, then the voter that has been absent longest. Ties go to the
    // smaller id.
    private bool IsBefore(GroupMember one, VoterRemoval oneReason, GroupMember other, VoterRemoval otherReason)
    {
        if (oneReason != otherReason)
            return oneReason < otherReason;
        return oneReason == VoterRemoval.Absent && AbsentSince(one) < AbsentSince(other);
    }

    /// <summary>Why a voter counts as lost; null if it is present, or has not been absent for long enough.</summary>
    private VoterRemoval? ReasonOf(GroupMember member)
    {
        if (IsPresent(member))
            return null;
        if (bonds.Contains(member.PeerId) || member.PeerId == settings.Self)
            return VoterRemoval.Superseded;
        if (absences.HasDeparted(member))
            return VoterRemoval.Departed;
        var isInfinite = settings.VoterReplacementDelay < TimeSpan.Zero;
        return !isInfinite && step.Now - AbsentSince(member) >= settings.VoterReplacementDelay ? VoterRemoval.Absent : null;
    }

    private TimeSpan AbsentSince(GroupMember member) => absences.Since(member, progress.ElectedAt);

    // A change that cannot be committed would block the group permanently.
    private bool CanCommit(ConfigEntry proposed)
    {
        var responsive = 0;
        foreach (var member in proposed.VoterSet.Members)
            responsive += IsResponsive(member) && departure.PhaseOf(member) != DeparturePhase.Final ? 1 : 0;
        return responsive >= proposed.Quorum();
    }

    private bool IsResponsive(GroupMember member) => member == settings.Member || (bonds.HasVoter(member)
        && progress.HeardAt(member) is { } heard && step.Now - heard <= settings.ElectionTimeout);
}
