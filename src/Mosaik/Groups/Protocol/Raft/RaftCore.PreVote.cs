using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Pre-vote and crash detection (docs/protocol/groups.md#pre-vote). A member raises its term only when a quorum hears no leader, so a member that
// was paused, isolated or restarted does not depose a healthy one. The election that follows checks the logs and votes as always.
internal sealed partial class RaftCore
{
    // The current round. It has no tally once this node has yielded to another member.
    private (Election? Tally, TimeSpan StartedAt)? _preVote;

    private bool CanPreVote => _settings.UsesPreVote && _bonds.AllSupportPreVote;

    // In Available, a member that cannot reach the leader must not stay offline, so it campaigns anyway at its second timeout.
    private bool NeedsPreVote => CanPreVote && (_settings.IsMajority ? !_log.Last.Index.IsZero : _following is not null && _preVote is null);

    // How long a member that is about to campaign is left alone, so that the vote does not split.
    private TimeSpan HeadStart => _settings.HeartbeatInterval / 2;

    // Available has no leader stickiness, so a member with a long election timeout must not delay the others.
    private bool VouchesForLeader => HearsLeader && (_settings.IsMajority || _step.Now < LeaderHeardAt + (2 * _settings.HeartbeatInterval));

    /// <summary>Reports that a peer's host has found the peer's port closed. The peer's next message refutes the report.</summary>
    public void OnPortClosed(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (State == RaftState.Running && CanPreVote && _following is { } leader && leader.Member.PeerId == peer
            && _bonds.Find(leader.Member) is { IsFailedLeader: false } bond)
            OnLeaderCrashed(leader, bond);
        Leave();
    }

    private void OnLeaderCrashed(AcceptedLeader leader, BondView leaderBond)
    {
        EndQuiescence();
        (leaderBond.IsFailedLeader, leader.HeardAt) = (true, TimeSpan.MinValue);
        if (MayCampaign)
            _timer.OnLeaderCrashed();
        foreach (var bond in _bonds)
        {
            if (bond.IgnoredPreVote is var (request, at) && _step.Now < at + _settings.ElectionTimeout)
                OnPreVote(bond, request);
        }
    }

    private Election NewTally() => new(_settings.Member, _bonds, asksFailedLeader: _settings.IsMajority);

    private void StartPreVote()
    {
        // A follower keeps its leader during the first round, so that a false alarm fails no call.
        if (_preVote is not null)
            BecomeFollower(_term);
        EndQuiescence();
        _preVote = (NewTally(), _step.Now);

        // A coalesced heartbeat has delayed the first timeout, so the round is shorter. Otherwise a silent leader would be dropped too late.
        var wasDelayed = _following is { } leader && leader.HeardAt == leader.CoveredUntil;
        _timer.RestartAt(wasDelayed ? _step.Now - (_settings.HeartbeatInterval / 2) : _step.Now);
        _step.Broadcast(RaftFrames.PreVote(RaftMessageKind.PreVote, new PreVote(_term, _log.Last)));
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
        bond.IgnoredPreVote = VouchesForLeader ? (request, _step.Now) : null;
        if (VouchesForLeader)
        {
            // Only a datagram to the leader can reveal that its port is closed.
            if (LeaderBond is { IsPulsed: true } leader)
                _step.Send(leader, RaftFrames.Wake());
            return;
        }

        var hasAskedForVote = _election is not null && _preVote is null && request.Term < _term;
        if (_leading is not null || hasAskedForVote || !_quorum.IsVoter)
            return;
        if (request.Last < _log.Last && _following is not null && _preVote is null && NeedsPreVote && MayCampaign && _timer.AllowsCandidacy)
            StartPreVote();
        if (_leading is null)
            CampaignOrGrant(bond, request);
    }

    // When two members ask at the same time, the one with the longer log, or else the smaller id, counts the other's request as a grant.
    private void CampaignOrGrant(BondView bond, in PreVote request)
    {
        var goesFirst = request.Last == _log.Last ? _settings.Self.CompareTo(bond.Peer) < 0 : request.Last < _log.Last;
        if (goesFirst && _step.Now < _preVote?.StartedAt + HeadStart)
        {
            CountPreVote(bond.Member);
            return;
        }

        if (!goesFirst && _preVote is { } round)
            _preVote = round with { Tally = null };
        _timer.Postpone(_step.Now + HeadStart);
        _step.Send(bond, RaftFrames.PreVote(RaftMessageKind.PreVoteGranted, request));
    }

    private void CountPreVote(GroupMember member)
    {
        if (_preVote?.Tally is not { } tally)
            return;
        tally.RecordVote(member, Vote.Granted);
        if (!_quorum.IsElected(tally) || !MayCampaign || !_quorum.MayRequestVotes(_log.Last))
            return;
        LeaderBond?.IsFailedLeader = !tally.IsGranted(LeaderBond.Member);
        BecomeCandidate();
    }
}
