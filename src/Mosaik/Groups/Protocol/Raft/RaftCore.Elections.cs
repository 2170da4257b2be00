using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

// Raft elections: when this node campaigns, how it changes roles, and how it votes (docs/protocol/groups.md#elections).
// These rules differ from standard Raft:
// - _quorum holds the rules of the safety mode. Majority mode has a voter set. In Available mode, each side of a partition elects a leader.
// - A member can abstain: it does not oppose the candidate, but stays out of the quorum.
// - A new group waits for the bootstrap delay before its first election, so that its members can find each other.
//
// A bond is the connection to another member. Message handlers return false on a protocol violation.
internal sealed partial class RaftCore
{
    /// <summary>
    /// The flags that tell a peer, in the handshake, whether this node is new to the group and whether it would hold an early election.
    /// </summary>
    public BondTraits BootstrapTraits => _earlyElection.Traits;

    /// <summary>Whether this node could hold an early election, which skips the bootstrap delay once all known members are connected.</summary>
    public bool MayStartEarly => _earlyElection.IsPossible && MayCampaign;

    /// <summary>
    /// In Majority mode, whether this node is connected to a quorum of voters, or is in contact with a leader that has a quorum.
    /// </summary>
    public bool CanReachQuorum => !_quorum.QuorumStatus.LacksQuorum || (HasLeaderContact && !HasTooFewVotersForWrites);

    /// <summary>
    /// Whether the driver holds back this group's first election, to stagger the elections of many new groups. The driver calls
    /// <see cref="Advance"/> when the wait ends.
    /// </summary>
    public bool IsAwaitingBootstrapTurn { get; set; }

    private bool IsElectionTimerPaused => IsAwaitingBootstrapTurn && Role == RaftRole.Follower && _acceptedLeader is null;

    // A node is fenced during a split-brain conflict, and unloaded while its state machine has dropped its data to free memory.
    private bool MayLead => State == RaftState.Running && _isAuthorized && _quorum.IsVoter && !_isFenced && !IsUnloaded;

    // Covers only this node's own state. Callers also ask _quorum.MayRequestVotes, which considers the log and the connected members.
    private bool MayCampaign => MayLead && _quorum.IsWillingToCampaign && !_isIsolatedByConnectionLimit;

    private bool HasLeaderContact => _acceptedLeader is { } leader && _bonds.Contains(leader.Member.PeerId)
        && _step.Now < leader.LastContactAt + _settings.ElectionTimeout;

    /// <summary>Reports whether all known members are connected. The driver calls it again whenever the connections change.</summary>
    public void SetAllMembersBonded(bool areAllBonded, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _earlyElection.Schedule(areAllBonded);
        EndInput();
    }

    /// <inheritdoc cref="RaftSettings.TimeoutExtension"/>
    public void SetTimeoutExtension(TimeSpan extension) => _settings.TimeoutExtension = extension;

    /// <summary>Sets whether this node may take part in creating (bootstrapping) a new group.</summary>
    public void SetBootstrapPermit(BootstrapPermit permit) => _quorum.SetBootstrapPermit(permit);

    /// <summary>
    /// Returns the term for a forced recovery. It skips 2^20 terms to be higher than any term that the lost voters can have reached, so
    /// that new entries never have the same term as entries on those voters.
    /// </summary>
    public static Term GetRecoveryTerm(Term current) => new(current.Value + (1 << 20));

    /// <summary>
    /// In Majority mode, makes this node the only voter after a permanent loss of quorum. It commits its whole log, and adds voters as they
    /// join. <paramref name="beforeElection"/> is called while the recovery entry is the last entry of the log.
    /// </summary>
    public void Recover(TimeSpan now, RaftEffects effects, Action? beforeElection = null)
    {
        BeginInput(now, effects);
        BecomeFollower(GetRecoveryTerm(_term));
        var entry = CreateRecoveryEntry();
        var isAppended = _log.TryAppend(new LogEntry(_term, entry.Encode()));
        Invariant.Always(isAppended, "a recovery may follow any voter set");
        beforeElection?.Invoke();
        BecomeCandidate();
        EndInput();
    }

    /// <summary>
    /// Elects the member that holds the group's lock in the machine directory, and makes it the only voter. Unlike a recovery, this continues
    /// the history and its terms, because the member has started from the files of the previous voter.
    /// </summary>
    public void TakeOver(TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        if (Role != RaftRole.Leader && MayCampaign && _quorum.MayRequestVotes(_log.Last))
        {
            if (_quorum.IsOutsider(_settings.Member))
            {
                BecomeFollower(_term.Next);
                var isAppended = _log.TryAppend(new LogEntry(_term, CreateRecoveryEntry().Encode()));
                Invariant.Always(isAppended, "a takeover may follow any voter set");
            }

            BecomeCandidate();
        }

        EndInput();
    }

    /// <summary>Whether the log ends with the entry that made this member the only voter in the given term.</summary>
    public bool EndsWithRecovery(Term term) => _log.Last.Term == term
        && _log.Configs.FindEntry(_log.Last.Index.Value) is { Change: ConfigChangeKind.Rebuild, VoterSet.Count: 1 } recoveryEntry
        && recoveryEntry.Subject == _settings.Member;

    private ConfigEntry CreateRecoveryEntry() => ConfigEntry.CreateRecovery(_settings.Member, _log.Configs.Last);

    /// <summary>
    /// After <see cref="Recover"/>, applies the log and continues it at <paramref name="target"/>, so that the indexes of lost entries
    /// are not reused.
    /// </summary>
    public void SkipLogTo(LogCursor target, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _log.CommitUpTo(_log.Last.Index.Value);
        _log.SkipTo(target);
        EndInput();
    }

    /// <summary>Fences or unfences this node because of a split-brain conflict. A fenced node follows no leader and does not campaign.</summary>
    public void SetFenced(bool isFenced, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        if (isFenced && !_isFenced)
            BecomeFollower(_term);
        _isFenced = isFenced;
        EndInput();
    }

    /// <summary>Fails all calls in flight, because another core replaces this one.</summary>
    public void Retire(TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        ClearRoleState();
        EndInput();
    }

    private void StartEarlyElection()
    {
        if (MayCampaign && _quorum.MayRequestVotes(_log.Last))
            BecomeCandidate();
    }

    private void OnElectionTimeout()
    {
        _quorum.ReportMissingQuorum();
        if (!_electionTimer.AllowsCandidacy) // the bootstrap delay is still running
        {
            _electionTimer.RearmAtEarliestCandidacy();
            return;
        }

        if (MayCampaign && _quorum.MayRequestVotes(_log.Last))
        {
            if (NeedsPreVote)
                StartPreVote();
            else
                BecomeCandidate();
            return;
        }

        // This node may not campaign, for example because it is an observer. It still abandons its candidacy or its silent leader, so that
        // it goes offline and calls fail immediately.
        if (_election is not null || _acceptedLeader is not null)
            BecomeFollower(_term);
        _electionTimer.Restart();
    }

    /// <summary>Campaigns immediately, or as soon as the bootstrap delay has elapsed.</summary>
    private void CampaignNow()
    {
        if (MayCampaign && _electionTimer.AllowsCandidacy && _quorum.MayRequestVotes(_log.Last))
        {
            BecomeCandidate();
            return;
        }

        if (Role != RaftRole.Follower)
            BecomeFollower(_term);
        _electionTimer.AdvanceToEarliestCandidacy();
    }

    // Leadership transfer: the named successor campaigns without waiting for its election timer. Its log must match the leader's (IsInSync),
    // and it must not be about to stop (Final).
    private void CampaignAsSuccessor()
    {
        if (IsInSync && MayCampaign && Departure != DeparturePhase.Final && _quorum.MayRequestVotes(_log.Last))
            BecomeCandidate(isSuccessor: true);
    }

    private void BecomeCandidate(bool isSuccessor = false)
    {
        // The next term is not always _term + 1. Available mode skips terms, so that the sides of a partition use different terms.
        var nextTerm = _quorum.GetNextTerm(_term);
        if (!RaftWire.IsInRange(nextTerm))
        {
            _electionTimer.Restart();
            return;
        }

        ClearRoleState();
        BeginTerm(nextTerm, _settings.Member);
        _election = CreateElection();
        _electionTimer.OnCandidacy();
        _electionTimer.Restart();
        _step.RaiseEvent(new RaftEvent.ElectionStarted(_term));
        _step.Broadcast(RaftFrames.EncodeRequestVote(
            _term, _settings.LocalId, _log.Last, isSuccessor, _partitionTieBreak.DescribeLocalSide(), _log.LineageToSend));
        CountVotes(_election);
    }

    private void BecomeLeader(Election election)
    {
        var progress = _quorum.CreateProgressTracker(election, _log.Last);
        _election = null;
        _preVote = null;
        _leaderlessCatchUp = null;
        _leadership = new Leadership(_settings, _step, _bonds, _log, _pendingCalls, progress, _partitionTieBreak, _departure, _knownMembers, _term)
        {
            PlacementReview = _settings.IsMajorityMode ? new(_settings, _step, _bonds, progress, _latencySurvey) : null,
        };
        _electionTimer.Stop();
        _restartBarrier.OnElected();
        _step.RaiseEvent(new RaftEvent.LeaderElected(_settings.LocalId, _term));

        // The first leader gives the log an id, its lineage, which tells apart logs that were started independently.
        if (_term == Term.One)
            _bootstrapHistory.StartLineage(_settings.Member);
        _leadership.Start();
    }

    /// <summary>Becomes a follower without a leader, in the current term or a higher one.</summary>
    private void BecomeFollower(Term term)
    {
        var wasFollower = Role == RaftRole.Follower;
        ClearRoleState();
        if (term > _term)
            BeginTerm(term, null);
        if (!wasFollower)
            _electionTimer.Restart();
    }

    /// <summary>Steps down because this leader is not in the voter set, so that a voter can be elected.</summary>
    private void StepDownAsNonVoter()
    {
        _electionTimer.OnOutsiderStepDown();
        BecomeFollower(_term);
    }

    private void BeginTerm(Term term, GroupMember? vote)
    {
        _term = term;
        _votedFor = vote;
        _bootstrapHistory.InvalidateComparisons(); // what is known about the peers' logs holds for one term only
        _earlyElection.Disable();
    }

    // Discards the state of the current leader or candidacy. Pending calls fail, unless they are carried over a leadership transfer.
    private void ClearRoleState()
    {
        _log.FinishBacklog(); // first, so that the committed calls succeed
        EndQuiescence(); // quiescence is the pause of heartbeats in an idle group
        FlushResponse(); // sends any queued AppendEntries response to the old leader
        if (Leader is { } formerLeader)
            _step.RaiseEvent(new RaftEvent.LeaderLost(formerLeader, _term, _callsAcrossLeaderTransfer.IsTransferAnnounced(_term)));
        RecordAcknowledgements();
        _leadership?.StepDown();
        if (_log.Last.Index.IsZero)
            _bootstrapHistory.ClearLineage();     // a leader that wrote no entry has not bootstrapped the group
        DetachCatchUp();
        _acceptedLeader?.StopFollowing();
        (_leadership, _election, _acceptedLeader) = (null, null, null);
        _preVote = null;
        if (!_callsAcrossLeaderTransfer.TryCarry(_term))
            _pendingCalls.FailAll(_step.Effects);
    }

    private bool OnRequestVote(BondView bond, in RequestVote request)
    {
        if (request.Candidate != bond.Peer)
            return false;
        bond.HasLog |= !request.Last.Index.IsZero;
        if (IsDisruptive(bond, request))
            return true;

        // A successor's request reveals a leadership transfer. Pending calls then wait for the new leader instead of failing.
        if (request.IsSuccessor && _term < request.Term)
            _callsAcrossLeaderTransfer.OnHandoverAnnounced(_term, LeaderBond, lastIndex: null);
        if (request.Term > _term)
            BecomeFollower(request.Term);
        var vote = request.Term < _term ? Vote.Denied : DecideVote(bond.Member, request);
        _step.Send(bond, RaftFrames.EncodeRequestVoteResponse(_term, vote));
        return true;
    }

    // Whether to ignore a vote request: either the candidate is outside the voter set and has an outdated log, so it cannot win, or the
    // current leader is still alive (leader stickiness).
    private bool IsDisruptive(BondView bond, in RequestVote request)
    {
        if (_quorum.IsOutsider(bond.Member) && request.Last < _log.Last)
        {
            PreemptCandidate(request.Term);
            return true;
        }

        if (!_quorum.HasLeaderStickiness || request.Term <= _term || request.IsSuccessor)
            return false;
        return _leadership is not null ? _leadership.HasQuorum : HasLeaderContact;
    }

    /// <summary>
    /// Makes this node campaign soon, in a term above <paramref name="requestedTerm"/>, if there is no leader. The candidate of that term
    /// is outside the voter set and cannot win, but it uses up the votes of members with outdated logs. If it always timed out first, no
    /// election would ever succeed.
    /// </summary>
    private void PreemptCandidate(Term requestedTerm)
    {
        var needsHigherTerm = Role == RaftRole.Follower ? requestedTerm >= _term : requestedTerm > _term;
        if (!needsHigherTerm || Role == RaftRole.Leader || HasLeaderContact || !MayCampaign)
            return;
        _quorum.SetTermToExceed(requestedTerm);
        _electionTimer.Shorten();
    }

    private Vote DecideVote(GroupMember candidate, in RequestVote request)
    {
        // If the logs conflict after a partition, the larger side wins, whichever log is newer. Larger and Smaller describe the candidate's side.
        var side = _partitionTieBreak.Compare(candidate.PeerId, request.Side, request.Lineage);
        var last = request.Last;
        if (!_quorum.IsVoter)
            return Vote.Abstained;
        if (_votedFor is { } vote && vote != candidate)
            return Vote.Denied;

        // The local log does not count against the candidate if it is already known to conflict with a leader's log (Diverged), or if this node
        // was on the smaller side.
        if (State == RaftState.Diverged || side == PartitionSideOrder.Larger)
            return CastVote(candidate, Vote.Abstained);

        // The local log is better, so this node should campaign soon.
        if (last < _log.Last || side == PartitionSideOrder.Smaller)
        {
            OnOutdatedLogSeen();
            if (side == PartitionSideOrder.Smaller)
                PrepareToReplaceStaleMember();
            if (Role == RaftRole.Follower && MayCampaign)
                _electionTimer.Shorten();

            // A node that never becomes leader must not block elections indefinitely. If it has denied a vote and no better candidate has
            // won since, it abstains.
            return _quorum.AbstainsForOutdatedLogs ? CastVote(candidate, Vote.Abstained) : Vote.Denied;
        }

        if (_quorum.ShouldWithholdVote(last))
            return Vote.Denied; // the candidate's log is up to date, but the group must not start yet

        // Majority mode grants the vote. In Available mode, a member abstains if it is behind, has only just joined, or is an observer.
        return CastVote(candidate, _quorum.DecideVote(areLogsEqual: _log.Last == last, _electionTimer.IsRecentlyJoined));
    }

    private void OnOutdatedLogSeen()
    {
        if (Leader is null)
            _quorum.OnOutdatedLogRejected();
    }

    // A member with a worse log is already accepting writes, so a restarted node must campaign before the tie-break expires.
    private void PrepareToReplaceStaleMember()
    {
        if (_restartBarrier.TryLift())
            _electionTimer.SkipBootstrapDelay();
    }

    private Vote CastVote(GroupMember candidate, Vote vote)
    {
        _preVote = null;
        _votedFor = candidate;
        if (Role == RaftRole.Follower)
            _electionTimer.Restart();
        return vote;
    }

    private bool OnRequestVoteResponse(BondView bond, in RequestVoteResponse response)
    {
        if (response.Term > _term)
        {
            BecomeFollower(response.Term);
            return true;
        }

        if (response.Term < _term)
            return true;
        if (_election is { } election)
        {
            election.RecordVote(bond.Member, response.Vote);
            CountVotes(election);
        }
        else
        {
            _leadership?.ProgressTracker.OnLateVote(bond, response.Vote);
        }

        return true;
    }

    private void CountVotes(Election election)
    {
        if (_quorum.IsElected(election))
            BecomeLeader(election);
    }
}
