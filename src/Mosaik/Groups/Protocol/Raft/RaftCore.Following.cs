using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// The follower's handling of AppendEntries (docs/protocol/groups.md#following):
// 1. Accept the sender as the leader, or reject it.
// 2. If the logs match, append the entries. Otherwise start a catch-up, in which the follower itself fetches the missing entries (if the
//    sync scheme retains the full log) or a snapshot.
// 3. Queue a response with a vote: Granted acknowledges entries, Denied rejects them, and Abstained keeps this member out of the quorum.
//
// A group has one of two safety modes. Majority mode is standard Raft. In Available mode, both sides of a partition commit, so a leader can
// lack entries that this member has committed. The member then either rejects the leader or rolls those entries back. Both sides can even
// bootstrap the group separately, with different entries at the same index and term. Each bootstrap therefore has an id, the lineage.
//
// An AcceptedLeader ("leader") holds this follower's own progress with the current leader.
// A message's Tail holds optional fields. Only .NET peers (SupportsExtensions) understand them, and Rust peers do not.
// Message handlers return false on a protocol violation.
internal sealed partial class RaftCore
{
    private bool TryHandle(BondView bond, AppendEntries message, ReadOnlySpan<byte> bytes)
    {
        var isRelayed = message.Leader != bond.Peer;
        if ((isRelayed && !bond.WasAskedToRelay) || !RaftWire.IsInRange(message.EndIndex) || !_log.IsWellFormed(message.Entries))
            return false;
        if ((isRelayed || FollowsWitness) && !TrySelectRoute(bond, message))
            return true;

        // Quiescence and a handover rely on the leader's own bond, which has its pulses and loses no acknowledgement.
        if (isRelayed)
            message = message with { Tail = default };
        if (!OnAppendEntries(bond, message))
            return false;
        QuiesceOrWake(bond, message);
        PassOnToLearners(bond, message, bytes);
        return true;
    }

    private bool OnAppendEntries(BondView bond, in AppendEntries message)
    {
        bond.HasLog |= !message.EndIndex.IsZero;
        if (message.Entries.Count == 0)
            bond.Side = message.Tail.Side; // after a partition, heartbeats report how many members were on the sender's side

        // A leader that is transferring leadership names its successor. Calls that were forwarded to the old leader need to know where its
        // log ends, even if the successor's RequestVote has arrived first and made this message's term outdated.
        if (message.Tail.Successor is not null)
            _callsAcrossLeaderTransfer.OnLateHeartbeat(message.Term, bond, message.EndIndex);
        if (message.Term < _term)
        {
            _step.Send(bond, RaftFrames.EncodeAppendEntriesResponse(_term, _log.Last.Index, Vote.Denied, default));
            return true;
        }

        var isAccepted = message.Term == _term && _acceptedLeader?.Member == bond.Member;
        var leader = isAccepted ? _acceptedLeader : TryAcceptLeader(bond, message);
        if (leader is null)
            return true;

        // The leader is alive, so postpone elections.
        _preVote = null;
        leader.LastContactAt = _step.Now;
        _electionTimer.Restart();

        // Replies to forwarded commands queue behind these entries, so extend the timeouts of all such commands (sequence 0).
        if (message.Entries.Count > 0)
            _pendingCalls.ExtendCallDeadlines(bond, sequence: 0, _step.Now + _settings.ForwardTimeout);

        // The response echoes the round, with which the leader confirms its leadership for reads (ReadIndex).
        if (message.Tail.Round is { } round && round > leader.HighestRound)
            leader.HighestRound = round;
        leader.LeaderAwaitsResponse |= !message.Tail.IsResponseOptional;

        if (State != RaftState.Running)
            return true;
        if (!AppendOrCatchUp(leader, bond, message))
            return false;
        if (message.Tail.Successor is not null)
            _callsAcrossLeaderTransfer.OnHandoverAnnounced(_term, bond, message.EndIndex);
        if (message.Tail.Successor == _settings.LocalId)
            CampaignAsSuccessor();
        return true;
    }

    /// <summary>Accepts the sender as the leader of its term. Returns null if the sender is refused or the term has another leader.</summary>
    private AcceptedLeader? TryAcceptLeader(BondView bond, in AppendEntries message)
    {
        _log.FinishBacklog();
        if (ShouldRejectLeader(bond, message))
        {
            _step.RaiseEvent(new RaftEvent.RefusedLeader(bond.Peer, message.Term, GetEndPosition(message), _log.Committed));
            BecomeFollower(message.Term);
            OnOutdatedLogSeen();
            PrepareToReplaceStaleMember();
            CampaignNow();
            return null;
        }

        if (message.Term > _term)
            BecomeFollower(message.Term);
        if (Leader is not null)
        {
            // This term already has another leader. Keep that leader, and resolve the conflict with a new election if possible.
            if (_log.Configs.Committed is not null)
            {
                // The group has a committed voter set (Majority mode), which cannot elect two leaders in one term. The sender must belong
                // to a separate bootstrap, which no election can resolve.
                _step.Effects.ConflictingLeader = bond.Peer;
                return null;
            }

            _step.RaiseEvent(new RaftEvent.RivalLeader(bond.Peer, message.Term));
            if (_leadership is not null || (MayCampaign && _electionTimer.AllowsCandidacy))
                CampaignNow();
            return null;
        }

        if (_election is not null)
            BecomeFollower(_term);
        if (_log.Configs.Current is { } voterSet && voterSet.Contains(bond.Member))
            _electionTimer.OnVoterElected(); // resets the backoff for candidates from outside the voter set
        _quorum.OnLeaderAccepted();
        _earlyElection.Disable(); // it only speeds up the first election
        _step.RaiseEvent(new RaftEvent.LeaderElected(message.Leader, _term));

        // A follower may time out and then accept the same leader again in the same term. In that case, do not compare the logs again.
        var lacksCommittedEntries = _lastAcceptedLeader is { } last && last.Term == _term && last.Member == bond.Member
            ? last.LeaderLacksCommittedEntries
            : !_settings.IsMajorityMode && message.EndIndex < _log.Committed.Index;
        return _acceptedLeader = _lastAcceptedLeader =
            new AcceptedLeader(bond.Member, _term, message.Leader) { LeaderLacksCommittedEntries = lacksCommittedEntries };
    }

    // Protects committed entries. A leader is rejected if it was on the smaller side of a healed partition. If the sides do not decide, it is
    // rejected if it lacks committed entries and its log is older than the local log. Only a member that could replace the leader rejects
    // it: the member must be eligible now (MayLead), and must not be configured as a pure observer (NeverLeads).
    private bool ShouldRejectLeader(BondView bond, in AppendEntries message)
    {
        var side = _partitionTieBreak.Compare(bond.Peer, bond.Side, message.Tail.Lineage);
        if (side != PartitionSideOrder.None)
            return side == PartitionSideOrder.Smaller && MayLead && !_quorum.NeverLeads;
        if (_settings.IsMajorityMode || !MayLead || message.EndIndex >= _log.Committed.Index)
            return false;
        return !_quorum.NeverLeads && GetEndPosition(message) < _log.Last;
    }

    private static LogCursor GetEndPosition(in AppendEntries message)
    {
        var end = message.Previous;
        foreach (var entry in message.Entries)
            end = new LogCursor(entry.Term, end.Index.Next);
        return end;
    }

    private bool AppendOrCatchUp(AcceptedLeader leader, BondView bond, in AppendEntries message)
    {
        if (!NeedsSnapshot && MatchesPreviousEntry(message, leader, bond))
        {
            leader.CatchUp = _leaderlessCatchUp = null;
            return TryAppendEntries(leader, bond, message);
        }

        _log.FinishBacklog();
        leader.IsLogVerified = false;
        if (_settings.IsMajorityMode)
            leader.QueueResponse(bond, _log.Committed.Index.Value, Vote.Denied);
        if (leader.CatchUp is { } catchUp)
        {
            // The leader retains entries for this member as long as it receives progress reports.
            var canReportProgress = !_settings.IsMajorityMode && bond.SupportsExtensions;
            if (canReportProgress && message.Entries.Count > 0 && catchUp.SnapshotBytes > 0)
                leader.QueueResponse(bond, _log.Committed.Index.Value, Vote.Abstained);
            catchUp.BufferMessage(message);
            return true;
        }

        StartCatchUp(leader, bond, message);
        return true;
    }

    private void StartCatchUp(AcceptedLeader leader, BondView bond, in AppendEntries message)
    {
        // Before fetching a snapshot, drop the local entry that failed the consistency check, unless it is committed.
        var usesSnapshots = !_syncScheme.RetainsFullLog;
        var hasConflictingEntry = !NeedsSnapshot && usesSnapshots && _log.Store.TermAt(message.Previous.Index) is not null;
        if (hasConflictingEntry && message.Previous.Index > _log.Committed.Index)
            TryTruncate(message.Previous.Index.Value, bond.Peer);
        if (!leader.IsFollowerLagging)
            _step.RaiseEvent(new RaftEvent.CatchUpStarted(bond.Peer, message.Previous, _log.Last));

        // A snapshot request is itself a log entry. Abstain, so that the leader can commit it without this member. The leader may still
        // count this member toward the quorum, because separately bootstrapped logs that end at the same position look equal in an election.
        if (!_settings.IsMajorityMode && usesSnapshots)
            leader.QueueResponse(bond, _log.Committed.Index.Value, Vote.Abstained);
        leader.CatchUp = ResumeOrCreateCatchUp(bond, message);
        leader.CatchUp.Advance(_step.Now);
    }

    /// <summary>The log consistency check: whether the local log matches the leader's log up to the message's previous entry.</summary>
    private bool MatchesPreviousEntry(in AppendEntries message, AcceptedLeader leader, BondView bond)
    {
        // The leader lacks committed entries, but a compacted log cannot be rolled back. Report a mismatch, so that this member fetches a
        // snapshot once the leader has an entry.
        if (leader.LeaderLacksCommittedEntries && !_syncScheme.RetainsFullLog && !message.EndIndex.IsZero)
            return false;

        // The message's previous entry may already be compacted into the local snapshot. Treat that as a match in Majority mode, where the
        // leader has all committed entries, or if the logs were already found to match in this term.
        var previousIndex = message.Previous.Index.Value;
        var isBeforeSnapshot = (_settings.IsMajorityMode || leader.IsLogVerified) && previousIndex < _log.Store.Available.Start.Value;
        return previousIndex == 0 || isBeforeSnapshot || _log.IsSameEntry(message.Previous, bond, message.Tail.Lineage);
    }

    /// <summary>Appends the entries of a consistent message, replacing conflicting ones. Returns false on a protocol violation.</summary>
    private bool TryAppendEntries(AcceptedLeader leader, BondView bond, in AppendEntries message)
    {
        var previousIndex = message.Previous.Index.Value;
        var wasEmpty = _log.Last.Index.IsZero;
        var determinesLineage = !_settings.IsMajorityMode && previousIndex == 0 && message.Entries.Count > 0;
        var index = previousIndex;
        foreach (var entry in message.Entries)
        {
            index++;
            if (index <= _log.Store.Available.Start.Value || _log.ContainsEntry(index, entry, bond, message.Tail.Lineage))
                continue;
            if (index <= _log.Last.Index.Value && !TryTruncate(index, bond.Peer))
            {
                leader.IsLogVerified = false;
                return true;
            }

            if (!_log.TryAppend(message.Entries.Retain(entry)))
                return false;
        }

        if (determinesLineage && !TryAdoptLineage(bond, message.Tail.Lineage, message.Term, index, wasEmpty))
        {
            leader.IsLogVerified = false;
            return true;
        }

        // Roll back the entries that the leader lacks now, instead of waiting for its next entry. Only a heartbeat reveals where the
        // leader's log ends.
        var mustRollBack = leader.LeaderLacksCommittedEntries && _syncScheme.RetainsFullLog;
        if (mustRollBack && message.Entries.Count == 0 && message.LeaderCommit.Value <= index)
        {
            if (!TryTruncate(index + 1, bond.Peer))
                return true;
            leader.LeaderLacksCommittedEntries = false;
        }

        var wasLagging = leader.IsFollowerLagging;
        OnLogVerified(leader, bond, index, message.LeaderCommit);
        if (wasLagging && !leader.IsFollowerLagging)
            _step.RaiseEvent(new RaftEvent.CatchUpCompleted(bond.Peer, _log.Last));
        return true;
    }

    /// <summary>Acknowledges and commits a log prefix that matches the leader's log, unless this member is still lagging.</summary>
    private void OnLogVerified(AcceptedLeader leader, BondView bond, ulong index, LogIndex leaderCommit)
    {
        // A member below the leader's commit index is still lagging. Its catch-up continues with the leader's next message.
        leader.IsFollowerLagging = bond.SupportsExtensions && !_syncScheme.RetainsFullLog
            && Math.Max(index, _log.KnownCommit.Index.Value) < leaderCommit.Value;
        if (leader.IsFollowerLagging)
        {
            leader.IsLogVerified = false;
            _log.CommitUpTo(index);
            return;
        }

        // A member comes online only with a current state.
        var mayDefer = leader.IsLogVerified;

        // The member has caught up, so lift the delays and limits that apply to a new, lagging or restarted member.
        leader.IsLogVerified = true;
        _electionTimer.OnCaughtUp();
        _electionTimer.SkipBootstrapDelay();
        _rustBatchLimit.OnCatchUpCompleted();
        _restartBarrier.OnLogVerified();
        leader.QueueResponse(bond, index, _quorum.CountsTowardQuorum ? Vote.Granted : Vote.Abstained);
        _log.CommitUpTo(Math.Min(leaderCommit.Value, index), mayDefer: mayDefer);
    }

    /// <summary>Adopts the leader's lineage once the logs match from index 1. Returns false if a required truncation fails.</summary>
    private bool TryAdoptLineage(BondView leader, UniqueId? lineage, Term term, ulong verifiedIndex, bool wasEmpty)
    {
        // Index and term are ambiguous only in term 1, which every bootstrap uses, or with Rust peers, whose leaders can share a term.
        var needsLineage = _log.Store.TermAt(LogIndex.One) == Term.One || _bootstrapHistory.HasHadRustPeer;
        if (!needsLineage || _bootstrapHistory.AgreesWith(leader, lineage))
            return true;

        // First remove the unverified entries from the other bootstrap. With the new lineage, they would be mistaken for the leader's
        // entries.
        if (!wasEmpty && _log.Last.Index.Value > verifiedIndex && !TryTruncate(verifiedIndex + 1, leader.Peer))
            return false;
        _bootstrapHistory.AdoptLineage(leader, lineage, term);
        return true;
    }

    /// <summary>Truncates the log from an index. Returns false if the group has terminated, has diverged or needs a snapshot.</summary>
    private bool TryTruncate(ulong index, PeerId leader)
    {
        if (_log.TryTruncate(index, leader))
            return true;
        if (State != RaftState.Running)
            _acceptedLeader?.StopFollowing();
        return false;
    }

    // Sends the queued AppendEntries response. Called at the end of each event loop iteration, and before this node stops following the
    // leader.
    private void FlushResponse()
    {
        if (_acceptedLeader is { IsHoldingBack: true, IsLogVerified: true } held && !MustHoldBack)
            held.RequeueDeferredResponse();
        if (_acceptedLeader is not { PendingResponse: { } response } leader)
            return;
        leader.OnResponseSent();
        var tail = new MessageTail(null, _settings.IsMajorityMode ? leader.HighestRound : null)
        {
            SnapshotBytes = response.Destination.SupportsExtensions ? leader.CatchUp?.SnapshotBytes : null,
        };
        var index = LimitToBacklog(leader, response, LimitToDurable(leader, response));

        // A repeated acknowledgement may be dropped. It is still sent well within the election timeout, so that a slow fsync does not look
        // like a failure.
        var kind = leader.ClassifyResponse(response with { Index = index.Value }, _step.Now, maxSilence: _settings.BaseElectionTimeout / 10);
        _step.Send(response.Destination, RaftFrames.EncodeAppendEntriesResponse(_term, index, response.Vote, tail), kind);
    }

    /// <summary>
    /// Handles a lost connection to the leader. This node still treats it as the leader until the election timeout, in case it reconnects.
    /// </summary>
    private void OnLeaderDisconnected(AcceptedLeader leader, BondView bond)
    {
        leader.LastContactAt = TimeSpan.MinValue;
        leader.QuiescentAsVoter = null; // leave the idle (quiescent) state, in which no heartbeats are expected
        leader.IsLogVerified = false;    // go offline, because calls cannot reach the leader until it reconnects or is replaced
        if (leader.CatchUp is null)
            return;
        DetachCatchUp();
        if (bond.SupportsExtensions)
            return;

        // A Rust peer's connection also closes if a catch-up response is oversized. Back off, so that this lagging member does not
        // depose a leader that the other members still follow.
        _electionTimer.OnCatchUpAborted();
        _electionTimer.Restart();
    }

    // During a catch-up, any traffic from the leader restarts the election timer, but only within one fetch timeout of its last
    // AppendEntries. The limit is needed because a former leader also serves catch-up requests. An active leader's heartbeats are never
    // delayed for longer.
    private void OnCatchUpActivity(PeerId peer)
    {
        if (_acceptedLeader is { CatchUp: not null } leader && leader.Member.PeerId == peer
            && _step.Now < leader.LastContactAt + _settings.ReplayFetchTimeout)
            _electionTimer.Restart();
    }
}
