using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Pre-vote and crash detection (docs/protocol/groups.md#pre-vote). A member increments its term only after a quorum confirms that it has
// lost contact with the leader. A member that was paused, isolated or restarted therefore does not depose a healthy leader.
// 1. After an election timeout, a member starts a round by broadcasting a PreVote request over its bonds (connections to members).
// 2. A receiver that considers the leader alive does not answer. It saves the request, in case the leader turns out to have crashed.
// 3. Other voters grant the request, unless they are running a round themselves and are the better candidate (see CampaignOrGrant).
// 4. With a quorum of grants, the member starts an ordinary election.
//
// Majority mode has a fixed voter set; in Available mode, only connected members count toward a quorum.
// An idle group is quiescent: it sends no Raft heartbeats, and relies on a heartbeat that all groups on a connection share.
// _acceptedLeader is the leader that this node follows. _election is set on a candidate, and _leadership on the leader.
internal sealed partial class RaftCore
{
    // The current pre-vote round. Votes is null once this node has withdrawn in favor of another member.
    private (Election? Votes, TimeSpan StartedAt)? _preVote;

    private bool CanPreVote => _settings.UsesPreVote && _bonds.AllSupportPreVote;

    private bool NeedsPreVote
    {
        get
        {
            if (!CanPreVote)
                return false;
            if (_settings.IsMajorityMode)
                return !_log.Last.Index.IsZero; // the election that bootstraps a group needs no pre-vote

            // In Available mode, a member that cannot reach the leader must not stay offline, so it tries only one round.
            return _acceptedLeader is not null && _preVote is null;
        }
    }

    // How long this node delays its own election after granting a pre-vote, to avoid a split vote.
    private TimeSpan DelayAfterGrant => _settings.HeartbeatInterval / 2;

    // Whether this node considers the leader alive, and therefore ignores pre-vote requests. Available mode requires contact within two
    // heartbeats, so that a member with a long election timeout does not delay a failover.
    private bool ConsidersLeaderAlive =>
        HasLeaderContact && (_settings.IsMajorityMode || _step.Now < LastLeaderContactAt + (2 * _settings.HeartbeatInterval));

    /// <summary>
    /// Reports an ICMP "port unreachable" error for a peer, which suggests that it has crashed. Any later message from the peer clears the
    /// suspicion.
    /// </summary>
    public void OnPortClosed(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _bonds.Find(peer)?.IsPortClosed = true;
        var detectsCrashes = State == RaftState.Running && CanPreVote;
        if (detectsCrashes && _acceptedLeader is { } leader && leader.Member.PeerId == peer)
            OnLeaderCrashed(leader);
        EndInput();
    }

    private void OnLeaderCrashed(AcceptedLeader leader)
    {
        if (_bonds.Find(leader.Member) is not { IsFailedLeader: false } leaderBond)
            return;
        EndQuiescence();
        leaderBond.IsFailedLeader = true;
        leader.LastContactAt = TimeSpan.MinValue; // makes ConsidersLeaderAlive false
        if (MayCampaign)
            _electionTimer.OnLeaderCrashed();

        // Answer the recent requests that were ignored while the leader seemed alive.
        foreach (var bond in _bonds)
        {
            if (bond.IgnoredPreVote is var (request, receivedAt) && _step.Now < receivedAt + _settings.ElectionTimeout)
                OnPreVote(bond, request);
        }
    }

    // In Available mode, a failed leader does not count toward the quorum size, even if its bond is still open.
    private Election CreateElection() => new(_settings.Member, _bonds, includesFailedLeader: _settings.IsMajorityMode);

    private void StartPreVote()
    {
        // Forget the current leader only from the second round onward, so that a single spurious timeout does not fail pending calls.
        if (_preVote is not null)
            BecomeFollower(_term);
        EndQuiescence();
        _preVote = (CreateElection(), _step.Now);

        // A shared heartbeat counts as contact with the leader until ContactExtendedUntil, which delays the election timeout. If that was
        // the last contact, shorten this round to compensate. Otherwise a failed leader would be dropped late.
        var wasTimeoutExtended = _acceptedLeader is { } leader && leader.LastContactAt == leader.ContactExtendedUntil;
        _electionTimer.RestartFrom(wasTimeoutExtended ? _step.Now - (_settings.HeartbeatInterval / 2) : _step.Now);
        _step.Broadcast(RaftFrames.EncodePreVote(RaftMessageKind.PreVote, new PreVote(_term, _log.Last)));
        CountPreVote(_settings.Member);
    }

    private bool TryHandlePreVote(BondView bond, RaftMessageKind kind, ReadOnlySpan<byte> message)
    {
        if (!bond.SupportsExtensions || !PreVote.TryRead(message, out var request))
            return false;
        if (kind == RaftMessageKind.PreVote)
            OnPreVote(bond, request);
        else if (request == new PreVote(_term, _log.Last)) // a grant echoes the request, which must still be current
            CountPreVote(bond.Member);
        return true;
    }

    private void OnPreVote(BondView bond, in PreVote request)
    {
        bond.HasLog |= !request.Last.Index.IsZero; // Last is the position of the requester's last log entry
        bond.IgnoredPreVote = ConsidersLeaderAlive ? (request, _step.Now) : null;
        if (ConsidersLeaderAlive)
        {
            // Probe the leader. Wake makes a quiescent leader resume its heartbeats, and triggers "port unreachable" if it has crashed.
            if (LeaderBond is { HasSharedHeartbeat: true } leader)
                _step.Send(leader, RaftFrames.EncodeWake());
            return;
        }

        var isCandidateInLaterTerm = _election is not null && _preVote is null && request.Term < _term;
        if (_leadership is not null || isCandidateInLaterTerm || !_quorum.IsVoter)
            return;

        // If the requester's log is behind, this node is the better candidate, so it starts its own round now.
        var isBetterFollower = request.Last < _log.Last && _acceptedLeader is not null && _preVote is null;
        if (isBetterFollower && NeedsPreVote && MayCampaign && _electionTimer.AllowsCandidacy)
            StartPreVote();
        if (_leadership is null) // StartPreVote wins immediately if this node alone is a quorum
            CampaignOrGrant(bond, request);
    }

    // If two members request pre-votes simultaneously, the member with the more up-to-date log wins, or the smaller id on a tie. The winner
    // counts the other member's request as a grant.
    private void CampaignOrGrant(BondView bond, in PreVote request)
    {
        var hasPriority = request.Last == _log.Last ? _settings.LocalId.CompareTo(bond.Peer) < 0 : request.Last < _log.Last;
        if (hasPriority && _preVote is { } ownRound && _step.Now < ownRound.StartedAt + DelayAfterGrant)
        {
            CountPreVote(bond.Member);
            return;
        }

        if (!hasPriority && _preVote is { } round)
            _preVote = round with { Votes = null }; // withdraw in favor of the requester
        _electionTimer.Postpone(_step.Now + DelayAfterGrant);
        _step.Send(bond, RaftFrames.EncodePreVote(RaftMessageKind.PreVoteGranted, request));
    }

    private void CountPreVote(GroupMember member)
    {
        if (_preVote?.Votes is not { } election)
            return;
        election.RecordVote(member, Vote.Granted);
        if (!_quorum.IsElected(election) || !MayCampaign || !_quorum.MayRequestVotes(_log.Last))
            return;

        // A quorum has lost contact with the old leader, so that leader counts as failed unless it has granted the pre-vote itself.
        LeaderBond?.IsFailedLeader = !election.HasGranted(LeaderBond.Member);
        BecomeCandidate();
    }
}
