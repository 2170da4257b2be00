using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Majority: lost voters are replaced one by one through the log: first one is added, then one removed
/// (docs/protocol/groups.md#replacing-voters).
/// </summary>
internal sealed class VoterReplacement(
    RaftSettings settings, Turn turn, BondTable bonds, RosterLog rosters, Absences absences, VoterProgress progress)
{
    // What was proposed last.
    private (GroupMember Member, VoterRemoval Reason)? _removal;

    // What was committed at the last two heartbeats; nothing counts as old enough before the second one.
    private ulong _commitAtTick = ulong.MaxValue;
    private ulong _commitAtPreviousTick = ulong.MaxValue;

    /// <summary>A heartbeat was sent.</summary>
    public void OnHeartbeat(ulong committed)
    {
        _commitAtPreviousTick = _commitAtTick;
        _commitAtTick = committed;
    }

    /// <summary>The change that is due and can be committed.</summary>
    public RosterEntry? Next(ulong committed)
    {
        if (rosters.Current is not { } roster)
            return null;
        if (roster.Count < settings.Voters)
            return ProposeRebuild(roster, committed);
        var change = roster.Count <= settings.Voters ? ProposeAdd(roster, committed) : ProposeRemove(roster);
        return change is not null && CanCommit(change.Roster) ? change : null;
    }

    /// <summary>The entry that removes a member is committed. Why it was removed, if that was proposed here.</summary>
    public VoterRemoval? Removed(GroupMember member)
    {
        if (!IsPresent(member))
            progress.Forget(member);
        return _removal is { } removal && removal.Member == member ? removal.Reason : null;
    }

    private bool IsPresent(GroupMember member) => member == settings.Member || bonds.HasVoter(member);

    /// <summary>A roster that was made anew from one member grows to its size by whoever comes.</summary>
    private RosterEntry? ProposeRebuild(Roster roster, ulong committed)
    {
        foreach (var bond in bonds)
        {
            if (IsCandidate(bond, roster, committed) && roster.With(bond.Member) is var grown && CanCommit(grown))
                return new RosterEntry(RosterChangeKind.Rebuild, bond.Member, grown);
        }

        return null;
    }

    private RosterEntry? ProposeAdd(Roster roster, ulong committed)
    {
        GroupMember? chosen = null;
        var isSuccessor = false;
        var isAnyLost = false;
        foreach (var member in roster.Members)
        {
            if (ReasonOf(member) is null)
                continue;
            isAnyLost = true;

            // The one that comes back under the same name, if it is there.
            if (!isSuccessor && bonds.Find(member.PeerId) is { } bond && IsCandidate(bond, roster, committed))
            {
                chosen = bond.Member;
                isSuccessor = true;
            }
        }

        if (!isAnyLost)
            return null;
        foreach (var bond in bonds)
        {
            if (chosen is null && IsCandidate(bond, roster, committed))
                chosen = bond.Member;
        }

        return chosen is { } added ? new RosterEntry(RosterChangeKind.Add, added, roster.With(added)) : null;
    }

    private bool IsCandidate(BondView bond, Roster roster, ulong committed)
    {
        if (!bond.IsVoter || roster.Contains(bond.Member))
            return false;
        return progress.HeardAt(bond.Member) is not null
            && progress.IndexOf(bond.Member) >= Math.Min(committed, _commitAtPreviousTick);
    }

    private RosterEntry? ProposeRemove(Roster roster)
    {
        (GroupMember Member, VoterRemoval Reason)? chosen = null;
        var isAnyAbsent = false;
        foreach (var member in roster.Members)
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

        if (chosen is null && isAnyAbsent)
            return null;
        _removal = chosen ?? (rosters.Last?.Subject ?? default, VoterRemoval.Surplus);
        var removed = _removal.Value.Member;
        return roster.Contains(removed) ? new RosterEntry(RosterChangeKind.Remove, removed, roster.Without(removed)) : null;
    }

    // Superseded ones first, then departed ones, then the one longest without a bond; members come in ascending order.
    private bool IsBefore(GroupMember one, VoterRemoval oneReason, GroupMember other, VoterRemoval otherReason)
    {
        if (oneReason != otherReason)
            return oneReason < otherReason;
        return oneReason == VoterRemoval.Absent && AbsentSince(one) < AbsentSince(other);
    }

    /// <summary>Why a member of the roster is lost; null when it is present, or only absent.</summary>
    private VoterRemoval? ReasonOf(GroupMember member)
    {
        if (IsPresent(member))
            return null;
        if (bonds.Contains(member.PeerId) || member.PeerId == settings.Self)
            return VoterRemoval.Superseded;
        if (absences.HasDeparted(member))
            return VoterRemoval.Departed;
        var isInfinite = settings.VoterReplacementDelay < TimeSpan.Zero;
        return !isInfinite && turn.Now - AbsentSince(member) >= settings.VoterReplacementDelay ? VoterRemoval.Absent : null;
    }

    private TimeSpan AbsentSince(GroupMember member) => absences.Since(member, progress.BeganAt);

    // A change that cannot be committed would block the group for good.
    private bool CanCommit(Roster proposed)
    {
        var answering = 0;
        foreach (var member in proposed.Members)
        {
            var isAnswering = member == settings.Member || (bonds.HasVoter(member)
                && progress.HeardAt(member) is { } heard && turn.Now - heard <= settings.ElectionTimeout);
            answering += isAnswering ? 1 : 0;
        }

        return answering >= proposed.Quorum;
    }
}
