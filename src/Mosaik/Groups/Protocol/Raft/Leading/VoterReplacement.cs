using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Majority: chooses the next membership change. Voters that are lost, leaving or outranked by a standby are replaced one at a time through the log: the
/// leader first adds a standby, and then removes a voter (docs/protocol/groups.md#replacing-voters).
/// </summary>
internal sealed class VoterReplacement(
    RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, LostVoters absences, VoterProgress progress, Departure departure,
    VoteHandover handover)
{
    private readonly VoterSelection _selection = departure.Selection;
    private readonly SizeAgreement _agreement = new(settings, bonds);

    // The removal that was proposed last.
    private (GroupMember Member, VoterRemoval Reason)? _removal;

    // The commit index at the last two heartbeats. Before the second heartbeat, a standby must reach the current commit index.
    private ulong _commitAtTick = ulong.MaxValue;
    private ulong _commitAtPreviousTick = ulong.MaxValue;

    /// <summary>Records the commit index at a periodic heartbeat.</summary>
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

    // The entry changes only the target, so the current voter set commits it. The entries that follow change one member each.
    private ConfigEntry? ProposeResize(VoterSet voterSet, int size, ulong committed)
    {
        var wanted = _agreement.Of(size);

        // A resize ends the rules of a reduced set, so the set's own quorum must be enough for the new size.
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

    // Only an entry with a target size can describe a reduced set, so the target is recorded first.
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
            if (IsCandidate(bond, voterSet, committed) && IsAnswering(bond.Member) && _selection.Improves(bond, voterSet) && HaveAllAnswered(voterSet.Members, bond))
                chosen = Better(chosen, bond, voterSet);
        }

        return chosen;
    }

    // A standby may have been started for a voter that has crashed and still looks bonded. It may be the only one that can replace that voter.
    private bool HaveAllAnswered(IEnumerable<GroupMember> voters, BondView standby) =>
        voters.All(member => member == settings.Member || progress.HasAnsweredSince(member, standby.Member));

    private bool IsReserved(BondView standby, VoterSet voterSet) => standby.IsDurable && !departure.IsUrgent && !voterSet.Members.All(_selection.HasDisk)
        && !HaveAllAnswered(voterSet.Members.Where(member => _selection.HasDisk(member) && IsPresent(member)), standby);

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
            chosen = NextMissingDisk(removable) ?? chosen;
        if (chosen is null && isAnyAbsent)
            return null;
        var worst = removable.MaxBy(member => _selection.Rank(member, voterSet));
        _removal = chosen ?? (isReplacing ? Displaced(worst, voterSet) : (worst, VoterRemoval.Surplus));
        var removed = _removal.Value.Member;
        return voterSet.Contains(removed) ? new ConfigEntry(ConfigChangeKind.Remove, removed, voterSet.Without(removed)) : null;
    }

    // A new voter with a disk first replaces a missing voter with a disk, because any standby can replace a voter without one.
    private (GroupMember, VoterRemoval)? NextMissingDisk(GroupMember[] removable)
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

    // Members that may be gone at any moment come first. The leader comes last, so that the leadership changes only once.
    private (GroupMember, VoterRemoval)? NextLeaving(GroupMember[] removable)
    {
        GroupMember[] leaving = [.. removable.Where(member => departure.PhaseOf(member) > DeparturePhase.None)];
        return leaving.Length == 0
            ? null
            : (leaving.MinBy(m => (departure.PhaseOf(m) != DeparturePhase.Final, _selection.HasDisk(m), m == settings.Member)), VoterRemoval.Leaving);
    }

    /// <summary>Chooses the voter to remove if all are present after an addition. The addition is undone unless it improved the set.</summary>
    private (GroupMember, VoterRemoval) Displaced(GroupMember worst, VoterSet voterSet)
    {
        var added = configs.Last?.Subject ?? default;
        return _selection.Displaces(added, worst, voterSet) ? (worst, VoterRemoval.Rebalanced) : (added, VoterRemoval.Surplus);
    }

    // Superseded voters go first, then departed ones, then the one absent longest. Ties keep the ascending order of the members.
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
        var answering = 0;
        foreach (var member in proposed.VoterSet.Members)
            answering += IsAnswering(member) && departure.PhaseOf(member) != DeparturePhase.Final ? 1 : 0;
        return answering >= proposed.Quorum();
    }

    private bool IsAnswering(GroupMember member) => member == settings.Member || (bonds.HasVoter(member)
        && progress.HeardAt(member) is { } heard && step.Now - heard <= settings.ElectionTimeout);
}
