using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Pre-vote and crash detection (docs/protocol/groups.md#pre-vote). A member increments its term only after a quorum confirms that it has
// lost contact with the leader. A member that was paused, isolated or restarted therefore does not depose a healthy leader. A successful
// pre-vote is followed by an ordinary election. A request that is ignored because the leader seems alive is saved, and is handled if the
// leader turns out to have crashed. Quiescence is the state in which an idle group suspends its heartbeats.
internal sealed partial class RaftCore
{
    // The current pre-vote round. Votes is null once this node has withdrawn in favor of another member.
    private (Election? Votes, TimeSpan StartedAt)? _preVote;

    private bool CanPreVote => _settings.UsesPreVote && _bonds.AllSupportPreVote;

    // In Available mode, a member that cannot reach the leader must not stay offline. It therefore skips the pre-vote at its second
    // timeout.
    private bool NeedsPreVote => CanPreVote && (_settings.IsMajorityMode ? !_log.Last.Index.IsZero : _acceptedLeader is not null && _preVote is null);

    // How long this node delays its own election after granting a pre-vote, to avoid a split vote.
    private TimeSpan DelayAfterGrant => _settings.HeartbeatInterval / 2;

    // Whether this node considers the leader alive, and therefore ignores pre-vote requests. Available mode requires contact within two
    // heartbeats, so that a member with a long election timeout does not delay a failover.
    private bool ConsidersLeaderAlive => HasLeaderContact && (_settings.IsMajorityMode || _step.Now < LastLeaderContactAt + (2 * _settings.HeartbeatInterval));

    /// <summary>
    /// Reports an ICMP "port unreachable" error for a peer, which suggests that it has crashed. Any later message from the peer clears the
    /// suspicion.
    /// </summary>
    public void OnPortClosed(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        if (State == RaftState.Running && CanPreVote && _acceptedLeader is { } leader && leader.Member.PeerId == peer
            && _bonds.Find(leader.Member) is { IsFailedLeader: false } bond)
            OnLeaderCrashed(leader, bond);
        EndInput();
    }

    private void OnLeaderCrashed(AcceptedLeader leader, BondView leaderBond)
    {
        EndQuiescence();
        (leaderBond.IsFailedLeader, leader.LastContactAt) = (true, TimeSpan.MinValue);
        if (MayCampaign)
            _electionTimer.OnLeaderCrashed();
        foreach (var bond in _bonds)
        {
            if (bond.IgnoredPreVote is var (request, receivedAt) && _step.Now < receivedAt + _settings.ElectionTimeout)
                OnPreVote(bond, request);
        }
    }

    private Election CreateElection() => new(_settings.Member, _bonds, includesFailedLeader: _settings.IsMajorityMode);

    private void StartPreVote()
    {
        // Forget the current leader only from the second round onward, so that a single spurious timeout does not fail pending calls.
        if (_preVote is not null)
            BecomeFollower(_term);
        EndQuiescence();
        _preVote = (CreateElection(), _step.Now);

        // If a connection-level heartbeat extended the first timeout, shorten this round to compensate. Otherwise a failed leader would be
        // dropped late.
        var wasTimeoutExtended = _acceptedLeader is { } leader && leader.LastContactAt == leader.ContactExtendedUntil;
        _electionTimer.RestartFrom(wasTimeoutExtended ? _step.Now - (_settings.HeartbeatInterval / 2) : _step.Now);
        _step.Broadcast(RaftFrames.EncodePreVote(RaftMessageKind.PreVote, new PreVote(_term, _log.Last)));
        CountPreVote(_settings.Member);
    }

    private bool TryHandlePreVote(BondView bond, RaftMessageKind kind, ReadOnlySpan<byte> message)
    {
        if (!bond.SupportsPreVote || !PreVote.TryRead(message, out var request))
            return false;
        if (kind == RaftMessageKind.PreVote)
            OnPreVote(bond, request);
        else if (request == new PreVote(_term, _log.Last))
            CountPreVote(bond.Member);
        return true;
    }

    private void OnPreVote(BondView bond, in PreVote request)
    {
        bond.HasLog |= !request.Last.Index.IsZero;
        bond.IgnoredPreVote = ConsidersLeaderAlive ? (request, _step.Now) : null;
        if (ConsidersLeaderAlive)
        {
            // Probe the leader. If it has crashed, the packet triggers a "port unreachable" error.
            if (LeaderBond is { HasSharedHeartbeat: true } leader)
                _step.Send(leader, RaftFrames.EncodeWake());
            return;
        }

        var isCandidateInLaterTerm = _election is not null && _preVote is null && request.Term < _term;
        if (_leadership is not null || isCandidateInLaterTerm || !_quorum.IsVoter)
            return;
        if (request.Last < _log.Last && _acceptedLeader is not null && _preVote is null && NeedsPreVote && MayCampaign && _electionTimer.AllowsCandidacy)
            StartPreVote();
        if (_leadership is null)
            CampaignOrGrant(bond, request);
    }

    // If two members request pre-votes simultaneously, the member with the more up-to-date log wins, or the smaller id on a tie. The winner
    // counts the other member's request as a grant.
    private void CampaignOrGrant(BondView bond, in PreVote request)
    {
        var hasPriority = request.Last == _log.Last ? _settings.LocalId.CompareTo(bond.Peer) < 0 : request.Last < _log.Last;
        if (hasPriority && _step.Now < _preVote?.StartedAt + DelayAfterGrant)
        {
            CountPreVote(bond.Member);
            return;
        }

        if (!hasPriority && _preVote is { } round)
            _preVote = round with { Votes = null };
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
        LeaderBond?.IsFailedLeader = !election.HasGranted(LeaderBond.Member);
        BecomeCandidate();
    }
}
