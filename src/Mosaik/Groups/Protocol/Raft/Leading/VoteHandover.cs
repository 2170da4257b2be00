using Mosaik.Groups.Protocol.Raft.Leaving;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// The leader's part of a voter's graceful shutdown, which should not cost the group its quorum (docs/protocol/groups.md#leaving).
/// </summary>
/// <remarks>
/// <para>1. The voter announces that it wants to leave. Its departure phase changes from None to Announced.</para>
/// <para>2. The leader replaces the voter with a <i>standby</i> (a member that can become a voter), or may shrink the voter set.</para>
/// <para>3. The leader <i>releases</i> the member, that is, tells it that it may stop.</para>
/// This class only decides whether steps 2 and 3 are allowed. <c>departure.Selection</c> chooses the members to add and remove, and
/// <c>configs</c> holds the current and the committed voter set. A bond is the connection to a member.
/// </remarks>
internal sealed class VoteHandover(
    RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, DepartureTracker departure, VoterProgress progress)
{
    // When the leader learned that voters want to leave, and the commit index at that time; null while no voter is leaving.
    private (TimeSpan At, ulong Committed)? _leaveRequest;

    /// <summary>Whether a leaving voter waits to be replaced.</summary>
    public bool HasLeaveRequest => _leaveRequest is not null;

    /// <summary>
    /// Records whether any voter wants to leave. Returns true if the request is new, in which case the leader must check that the standbys
    /// are alive.
    /// </summary>
    public bool TryRecordLeaveRequest(ulong commitIndex)
    {
        var isVoterLeaving = departure.IsAnyAwaitingRelease && departure.MembersAwaitingRelease.Exists(departure.HasVote);
        if (isVoterLeaving == HasLeaveRequest)
            return false;
        _leaveRequest = isVoterLeaving ? (step.Now, commitIndex) : null;
        return isVoterLeaving;
    }

    /// <summary>
    /// Whether a standby has responded since the request to leave, and has all entries that were committed at the time of the request.
    /// </summary>
    public bool CanTakeOver(BondView bond, VoterSet voterSet) => _leaveRequest is { } request && IsStandby(bond, voterSet)
        && progress.GetLastResponseTime(bond.Member) >= request.At && progress.GetMatchIndex(bond.Member) >= request.Committed;

    /// <summary>Whether a leaving member may stop now.</summary>
    /// <param name="member">The leaving member.</param>
    /// <param name="isConfigCommitted">Whether both the current voter set and an entry of the leader's term are committed.</param>
    public bool MayRelease(GroupMember member, bool isConfigCommitted)
    {
        if (configs.Current is not { } voterSet || !departure.HasVote(member))
            return true; // the member is in neither the current nor the committed voter set

        // A voter must stay while a membership change is running, or while a replacement or removal is still possible.
        if (!isConfigCommitted || voterSet.Count > settings.GetTargetSize(voterSet))
            return false;
        if (bonds.IsIncomplete)
            return false; // a standby may be among the members that this leader is still dialing
        if (HasStandby(voterSet) || departure.Selection.FindVoterToDrop(voterSet) is not null)
            return false;
        if (voterSet.Members.Count(other => other != member && IsAvailableForQuorum(other) && !IsCatchingUp(other)) >= configs.QuorumSize)
            return true;

        // Without this member, too few voters are known to be available. If this member has no disk, or the voters with disks are no quorum,
        // the loss of quorum could be permanent and the voter set may have to shrink first. That is undecided while a staying voter has neither
        // responded nor disconnected.
        var isUndecided = departure.Selection.NeedsPermissionToStop(member)
            && voterSet.Members.Any(other => departure.GetPhase(other) == DeparturePhase.None && !IsAvailableForQuorum(other));

        // Otherwise accept the loss of quorum, unless the settings say to preserve it, or a recently disconnected standby may return.
        return !departure.ShouldPreserveQuorum && !isUndecided && !departure.Selection.ExpectsReplacement(member);
    }

    /// <summary>
    /// Whether voters may now be removed without replacement. That can block writes, so it is postponed while a standby exists or voters
    /// delay their shutdown to preserve the quorum.
    /// </summary>
    public bool MayShrinkVoterSet(VoterSet voterSet)
    {
        if (!HasLeaveRequest)
            return configs.IsReduced; // earlier removals have already taken the set below its target size
        if (departure.IsUrgent)
            return true; // a leaving member's shutdown timeout is about to expire
        return !departure.ShouldPreserveQuorum && !HasStandby(voterSet);
    }

    // A voter that has only announced its departure still votes. Require a response since the request to leave, because the connection to a
    // crashed voter can stay open for several seconds.
    private bool IsAvailableForQuorum(GroupMember member) => departure.GetPhase(member) is DeparturePhase.None or DeparturePhase.Announced
        && (member == settings.Member || progress.GetLastResponseTime(member) >= _leaveRequest?.At);

    // A voter that has just returned responds long before it can acknowledge a write. Only a member that holds the quorum has time to wait.
    private bool IsCatchingUp(GroupMember member) =>
        departure.IsHoldRequested && member != settings.Member && !(progress.GetMatchIndex(member) >= _leaveRequest?.Committed);

    // An unresponsive standby is still worth waiting for: it may only be paused, and releasing a voter cannot be undone.
    private bool HasStandby(VoterSet voterSet)
    {
        foreach (var bond in bonds)
        {
            if (IsStandby(bond, voterSet))
                return true;
        }

        return false;
    }

    // A standby is a staying non-voter that may fill a vacancy or, if the voter set is full, replace one of the leaving voters.
    private bool IsStandby(BondView bond, VoterSet voterSet) => bond.IsStayingVoterOrStandby && !voterSet.Contains(bond.Member)
        && (voterSet.Count < settings.GetTargetSize(voterSet)
            ? departure.Selection.MayFillVacancy(bond, voterSet)
            : departure.MembersAwaitingRelease.Exists(member => voterSet.Contains(member) && departure.Selection.MayReplace(bond, member)));
}
