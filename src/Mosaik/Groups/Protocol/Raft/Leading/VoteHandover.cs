using Mosaik.Groups.Protocol.Raft.Leaving;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Majority: the leader's part in the departure of voters: which standby may take a vote over, and when a leaving member is released
/// (docs/protocol/groups.md#leaving).
/// </summary>
internal sealed class VoteHandover(
    RaftSettings settings, StepContext step, BondTable bonds, ConfigLog configs, Departure departure, VoterProgress progress)
{
    // When the leader learned that voters want to leave, and what was committed then; null while none wants to.
    private (TimeSpan At, ulong Committed)? _request;

    /// <summary>Whether a member of the roster waits to be replaced.</summary>
    public bool IsRequested => _request is not null;

    /// <summary>Notes whether voters want to leave. True if that is new: the standbys then have to show that they are alive.</summary>
    public bool TryNoteRequest(ulong committed)
    {
        var isNew = _request is null;
        _request = departure.IsAnyAnnounced && departure.Waiting.Exists(departure.HasVote) ? _request ?? (step.Now, committed) : null;
        return isNew && _request is not null;
    }

    /// <summary>Whether a standby has answered since the request, and has what was committed then.</summary>
    public bool CanTakeOver(BondView bond, VoterSet roster) => _request is { } request && IsStandby(bond, roster)
        && progress.HeardAt(bond.Member) >= request.At && progress.IndexOf(bond.Member) >= request.Committed;

    /// <summary>Whether a leaving member may go now.</summary>
    /// <param name="member">The member.</param>
    /// <param name="isRosterSettled">Whether the roster in force and an entry of the leader's term are committed.</param>
    public bool MayRelease(GroupMember member, bool isRosterSettled)
    {
        if (configs.Current is not { } roster || !departure.HasVote(member))
            return true;
        if (!isRosterSettled || roster.Count > settings.TargetSizeOf(roster))
            return false;
        foreach (var bond in bonds)
        {
            if (IsStandby(bond, roster))
                return false;
        }

        return !departure.HoldsQuorum || roster.Members.Count(other => other != member && CanBeCountedOn(other)) >= roster.Quorum;
    }

    /// <summary>Whether a member is known to keep its log on a disk.</summary>
    public bool HasDisk(GroupMember member) => member == settings.Member ? settings.IsDurable : bonds.Find(member) is { IsDurable: true };

    // A bond is no proof: that of a crashed voter lasts for seconds.
    private bool CanBeCountedOn(GroupMember member) => departure.PhaseOf(member) < DeparturePhase.Final
        && (member == settings.Member || progress.HeardAt(member) >= _request?.At);

    // A vote on a disk is not moved into memory: if the standby is about to stop as well, the group could never start again.
    private bool IsStandby(BondView bond, VoterSet roster)
    {
        if (!bond.IsStayingVoter || roster.Contains(bond.Member))
            return false;
        var heardAt = progress.HeardAt(bond.Member) ?? (bond.MadeAt > progress.BeganAt ? bond.MadeAt : progress.BeganAt);
        return step.Now - heardAt <= settings.ElectionTimeout
            && (bond.IsDurable || departure.Waiting.Exists(member => roster.Contains(member) && !HasDisk(member)));
    }
}
