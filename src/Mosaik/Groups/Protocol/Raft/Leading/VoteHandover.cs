using Mosaik.Groups.Protocol.Raft.Leaving;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Majority: the leader's side of a graceful departure. It decides which standby may replace a leaving voter, and when a leaving member is released
/// (docs/protocol/groups.md#leaving).
/// </summary>
internal sealed class VoteHandover(
    RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, Departure departure, VoterProgress progress)
{
    // When the leader learned that voters want to leave, and the commit index at that time; null while no voter is leaving.
    private (TimeSpan At, ulong Committed)? _request;

    /// <summary>Whether a leaving voter waits to be replaced.</summary>
    public bool IsRequested => _request is not null;

    /// <summary>Records whether voters want to leave. Returns true for a new request, after which standbys must show that they are alive.</summary>
    public bool TryRecordRequest(ulong committed)
    {
        var isNew = _request is null;
        _request = departure.IsAnyAnnounced && departure.Waiting.Exists(departure.HasVote) ? _request ?? (step.Now, committed) : null;
        return isNew && _request is not null;
    }

    /// <summary>Whether a standby has answered since the request, and has what was committed then.</summary>
    public bool CanTakeOver(BondView bond, VoterSet voterSet) => _request is { } request && IsStandby(bond, voterSet)
        && progress.AnsweredAt(bond.Member) >= request.At && progress.IndexOf(bond.Member) >= request.Committed;

    /// <summary>Whether a leaving member may stop now.</summary>
    /// <param name="member">The leaving member.</param>
    /// <param name="isConfigCommitted">Whether the current voter set and an entry of the leader's term are committed.</param>
    public bool MayRelease(GroupMember member, bool isConfigCommitted)
    {
        if (configs.Current is not { } voterSet || !departure.HasVote(member))
            return true;
        if (!isConfigCommitted || voterSet.Count > settings.TargetSizeOf(voterSet))
            return false;
        if (HasStandby(voterSet) || departure.Selection.NextToDrop(voterSet) is not null)
            return false;
        if (voterSet.Members.Count(other => other != member && CanBeCountedOn(other)) >= configs.Quorum)
            return true;

        // A silent voter either responds or loses its bond, and only then is it clear whether the voter set must be reduced.
        var isUndecided = departure.Selection.NeedsRelease(member)
            && voterSet.Members.Any(other => departure.PhaseOf(other) == DeparturePhase.None && !CanBeCountedOn(other));
        return !departure.HoldsQuorum && !isUndecided && !departure.Selection.ExpectsStandbyFor(member);
    }

    /// <summary>Whether the voter set may be reduced now. That can stop writes, so it waits for a standby or a quorum hold while there is time.</summary>
    public bool MayReduce(VoterSet voterSet) => IsRequested ? departure.IsUrgent || !(departure.HoldsQuorum || HasStandby(voterSet)) : configs.IsReduced;

    // An open bond does not prove liveness, because the bond of a crashed voter stays open for seconds.
    private bool CanBeCountedOn(GroupMember member) => departure.PhaseOf(member) < DeparturePhase.Final
        && (member == settings.Member || progress.AnsweredAt(member) >= _request?.At);

    // A silent standby counts too: it may only be paused, and a release cannot be revoked.
    private bool HasStandby(VoterSet voterSet)
    {
        foreach (var bond in bonds)
        {
            if (IsStandby(bond, voterSet))
                return true;
        }

        return false;
    }

    private bool IsStandby(BondView bond, VoterSet voterSet) => bond.IsStayingVoter && !voterSet.Contains(bond.Member)
        && (voterSet.Count < settings.TargetSizeOf(voterSet)
            ? departure.Selection.MayFillVacancy(bond, voterSet)
            : departure.Waiting.Exists(member => voterSet.Contains(member) && departure.Selection.MayReplace(bond, member)));
}
