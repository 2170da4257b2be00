using Mosaik.Groups.Protocol.Raft.Leaving;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// The leader's part of a graceful departure in Majority mode. It decides which standby (a member that can become a voter) replaces a
/// leaving voter, and when the leaving member is released, that is, told that it may stop (docs/protocol/groups.md#leaving).
/// A member's departure phase is None (staying), Announced (waiting for its release), Final (may stop at any moment) or null (disconnected).
/// </summary>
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

    /// <summary>
    /// Whether a leaving member may stop now. <paramref name="isConfigCommitted"/> also requires a committed entry of the leader's term.
    /// </summary>
    public bool MayRelease(GroupMember member, bool isConfigCommitted)
    {
        if (configs.Current is not { } voterSet || !departure.HasVote(member))
            return true;

        // A voter must stay while a membership change is running, or while a replacement or removal is still possible.
        if (!isConfigCommitted || voterSet.Count > settings.GetTargetSize(voterSet))
            return false;
        if (HasStandby(voterSet) || departure.Selection.FindVoterToDrop(voterSet) is not null)
            return false;
        if (voterSet.Members.Count(other => other != member && IsAvailableForQuorum(other)) >= configs.QuorumSize)
            return true;

        // The other responsive voters are no quorum. Whether the voter set must shrink is undecided until each silent voter responds or disconnects.
        var isUndecided = departure.Selection.NeedsPermissionToStop(member)
            && voterSet.Members.Any(other => departure.GetPhase(other) == DeparturePhase.None && !IsAvailableForQuorum(other));
        return !departure.ShouldPreserveQuorum && !isUndecided && !departure.Selection.ExpectsReplacement(member);
    }

    /// <summary>
    /// Whether voters may now be removed without replacement. That can block writes, so it is postponed while a standby exists or voters
    /// delay their shutdown to preserve the quorum, unless a shutdown timeout is about to expire. Without a leave request, only a set that
    /// removals have already reduced below its target size may shrink.
    /// </summary>
    public bool MayShrinkVoterSet(VoterSet voterSet) => HasLeaveRequest
        ? departure.IsUrgent || (!departure.ShouldPreserveQuorum && !HasStandby(voterSet))
        : configs.IsReduced;

    // Require a recent response, because the connection to a crashed voter can stay open for several seconds.
    private bool IsAvailableForQuorum(GroupMember member) => departure.GetPhase(member) is DeparturePhase.None or DeparturePhase.Announced
        && (member == settings.Member || progress.GetLastResponseTime(member) >= _leaveRequest?.At);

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

    private bool IsStandby(BondView bond, VoterSet voterSet) => bond.IsStayingVoterOrStandby && !voterSet.Contains(bond.Member)
        && (voterSet.Count < settings.GetTargetSize(voterSet)
            ? departure.Selection.MayFillVacancy(bond, voterSet)
            : departure.MembersAwaitingRelease.Exists(member => voterSet.Contains(member) && departure.Selection.MayReplace(bond, member)));
}
