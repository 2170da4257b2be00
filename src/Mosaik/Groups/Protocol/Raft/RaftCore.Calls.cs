using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft;

// Handles calls: the application's commands and queries (docs/protocol/groups.md#calls). The leader (_leadership is set) handles a call
// itself. A follower forwards the call over its bond (connection) to the leader, and keeps it in _pendingCalls until the outcome is known.
//
// Two replicated settings restrict commands, and this file also handles the requests to change them:
// - The feature level is the version of the state machine that the group runs. A command that needs a higher level is rejected.
// - A sealed group is read-only, because a migration copies its data.
//
// The On... methods handle messages from other members, and return false on a protocol violation.
internal sealed partial class RaftCore
{
    /// <summary>When this follower last received a message from its leader; <see cref="TimeSpan.MinValue"/> if it has no leader.</summary>
    public TimeSpan LastLeaderContactAt => _acceptedLeader?.LastContactAt ?? TimeSpan.MinValue;

    /// <inheritdoc cref="ConfigLog.IsSealed"/>
    public bool IsSealed => _log.Configs.IsSealed;

    /// <summary>Whether this member rejects its application's commands and strong queries, because its history is held.</summary>
    public bool IsHeld { get; set; }

    /// <summary>
    /// Returns a searchable view of the entries up to <paramref name="term"/> that survived a leader change. Returns null until the new
    /// leader's log is known. In Available mode, which has no fixed quorum, the other side of a partition may hold additional entries.
    /// </summary>
    public EntrySearch? FindSurvivingEntries(Term term)
    {
        // Only in Majority mode (standard Raft) does each entry start with a prefix that gives its EntryKind.
        if (_settings.IsMajorityMode)
            return Committed.Term > term ? new EntrySearch(_log.Store, Committed.Index, hasKindPrefix: true) : null;
        if (!IsOnline || _term <= term)
            return null;

        // A follower's log matches the leader's up to the index that it last reported. The leader searches its whole log.
        var lastMatchingIndex = _acceptedLeader is { } leader ? new LogIndex(leader.ReportedIndex) : _log.Last.Index;
        return new EntrySearch(_log.Store, lastMatchingIndex, hasKindPrefix: false);
    }

    /// <summary>
    /// Resumes waiting for uncommitted commands that the leader of an earlier <paramref name="term"/> appended. Calls must be registered in
    /// log order.
    /// </summary>
    public void TrackAppendedCall(object token, LogRange assignedRange, Term term) => _pendingCalls.AddAppended(token, assignedRange, term);

    /// <summary>
    /// Proposes commands, which are appended contiguously and in order. The call produces exactly one <see cref="CommandCompletion"/>, now
    /// or later.
    /// </summary>
    /// <param name="token">Identifies the call in its completion and in <see cref="IRaftMachine.DeliverReplies"/>.</param>
    /// <param name="commands">
    /// One or more serialized commands, without the entry kind prefix. The log may keep their buffers, so the caller must never modify
    /// them.
    /// </param>
    /// <param name="mode">What the call waits for.</param>
    /// <param name="now">The current time.</param>
    /// <param name="effects">Receives the effects.</param>
    public void Submit(
        object token, ReadOnlySpan<ReadOnlyMemory<byte>> commands, SubmitMode mode, TimeSpan now, RaftEffects effects)
    {
        if (commands.IsEmpty)
            throw new ArgumentException("At least one command is required.", nameof(commands));
        BeginInput(now, effects);
        EndQuiescence(); // resumes the heartbeats, which an idle group pauses
        if (!_isAuthorized)
            Reject(OfflineReason.Unauthorized); // the other members do not admit this node
        else if (ShouldPauseCalls) // leadership is being transferred; the caller resubmits a redirected call afterwards
            effects.CommandCompletions.Add(new CommandCompletion(token, CommandFailure.Redirected, AssignedRange: null));
        else if (IsHeld)
            Reject(OfflineReason.NoLeader);
        else if (_election is not null)
            Reject(OfflineReason.Candidate);
        else if (!_log.AreSupportedByFeatureLevel(commands, _log.ActiveLevel))
            Reject(IsOnline ? OfflineReason.UpgradePending : OfflineReason.NoLeader);
        else if (IsSealed)
            Reject(OfflineReason.MigrationPending);
        else if (HasTooFewVotersForWrites || !_syncProvider.TryPrepareCall(commands[0])) // after a partition, older writes are merged first
            Reject(OfflineReason.NoLeader);
        else if (_leadership is { } leadership)
            leadership.Submit(token, from: null, requestId: null, commands, mode);
        else if (State != RaftState.Running)
            Reject(State == RaftState.Diverged ? OfflineReason.Diverged : OfflineReason.NoLeader);
        else if (_acceptedLeader is not { } leader || _bonds.Find(leader.Member) is not { } bond)
            Reject(OfflineReason.NoLeader);
        else if (RaftFrames.GetEncodedSize(commands) > _settings.MaxForwardBytes)
            Reject(OfflineReason.TooLarge);
        else
            ForwardCommandsToLeader(bond, token, commands, mode, now + _settings.ForwardTimeout);
        EndInput();

        void Reject(OfflineReason reason) => _step.FailCall(token, OfflineOutcome.NotSubmitted, reason);
    }

    /// <summary>
    /// Submits a query, which produces exactly one <see cref="QueryCompletion"/>, now or later. Strong queries are answered by the leader,
    /// and weak queries by the local state machine.
    /// </summary>
    public void Query(object token, ReadOnlyMemory<byte> query, bool isStrong, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        if (isStrong)
            EndQuiescence();
        var deadline = now + _settings.QueryTimeout;
        if (State == RaftState.Diverged)
            Reject(QueryOutcome.Diverged, Committed.Index);
        else if (!isStrong)
            _log.ExecuteQuery(token, query);
        else if (ShouldPauseCalls)
            effects.QueryCompletions.Add(QueryCompletion.Redirected(token));
        else if (HasTooFewVotersForWrites || IsHeld) // the application then sees no leader, so strong queries fail too
            Reject(QueryOutcome.Offline);
        else if (_leadership is { } leadership)
            leadership.Submit(new QueuedRead(token, Sender: null, RequestId: 0, query, deadline));
        else if (_acceptedLeader is { } leader && _bonds.Find(leader.Member) is { } bond && State == RaftState.Running)
            ForwardQueryToLeader(bond, token, query.Span, deadline);
        else
            Reject(QueryOutcome.Offline);
        EndInput();

        void Reject(QueryOutcome outcome, LogIndex position = default) =>
            effects.QueryCompletions.Add(new QueryCompletion(token, outcome, Result: default, position, Error: null));
    }

    /// <summary>
    /// Asks the leader to activate a feature level (state machine version), or returns what currently prevents that. The leader neither
    /// acknowledges nor stores the request, so the caller must repeat it until <see cref="RaftStatus.ActiveLevel"/> reaches the level.
    /// </summary>
    public FeatureLevelBlocker? RequestFeatureLevel(int level, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        var blocker = FeatureLevelBlocker.Find(level, _settings, _bonds, _log.Configs, VoterRecords);
        if (blocker is not { NeedsUpgrade: true } && IsOnline) // the leader may know an absent voter that this member has never met
        {
            _leadership?.ActivateFeatureLevel(level);
            if (LeaderBond is { } leader)
                _step.Send(leader, RaftFrames.EncodeActivateLevel(level));
        }

        EndInput();
        return blocker;
    }

    /// <summary>
    /// Asks the leader to seal the group (make it read-only), or reports that this node agrees to unseal it. The caller must repeat the
    /// request, as with <see cref="RequestFeatureLevel"/>.
    /// </summary>
    public FeatureLevelBlocker? RequestSeal(bool shouldSeal, TimeSpan now, RaftEffects effects)
    {
        if (_log.ActiveLevel < ConfigEntry.SealLevel) // the feature level that supports sealing must be activated first
            return shouldSeal ? RequestFeatureLevel(ConfigEntry.SealLevel, now, effects) : null;
        BeginInput(now, effects);
        _leadership?.SetSealed(shouldSeal);
        if (LeaderBond is { } leader)
            _step.Send(leader, RaftFrames.EncodeSealRequest(shouldSeal));
        EndInput();
        return null;
    }

    private void ForwardCommandsToLeader(BondView bond, object token, ReadOnlySpan<ReadOnlyMemory<byte>> commands, SubmitMode mode, TimeSpan deadline)
    {
        var requestId = _pendingCalls.AddForwardedCall(token, commands.Length, mode, bond, deadline);

        // The term is an extension of the wire protocol, which members that run the Rust implementation do not support.
        _step.Send(bond, RaftFrames.EncodeForwardCommand(commands, requestId, bond.SupportsExtensions ? _term : null));
    }

    private void ForwardQueryToLeader(BondView bond, object token, ReadOnlySpan<byte> query, TimeSpan deadline)
    {
        var requestId = _pendingCalls.AddForwardedQuery(token, bond, deadline, _log.Last.Index);
        _step.Send(bond, RaftFrames.EncodeForwardQuery(query, requestId: requestId, term: _settings.IsMajorityMode ? _term : null));
    }

    // The second byte is 1 to seal, or 0 to agree to unseal. An agreement is only recorded, because unsealing needs all voters.
    private bool OnSealRequest(BondView bond, ReadOnlySpan<byte> message)
    {
        if (message is not [_, 0 or 1, ..] || _settings.MaxLevel < ConfigEntry.SealLevel)
            return false;
        var shouldSeal = message[1] == 1;
        bond.UnsealRequestedAt = shouldSeal ? null : _step.Now;
        if (shouldSeal)
            _leadership?.SetSealed(isSealed: true);
        return true;
    }

    private bool OnActivateLevel(BondView bond, ReadOnlySpan<byte> message)
    {
        if (message is not [_, var level, ..] || level > _settings.MaxLevel)
            return false;
        _leadership?.ActivateFeatureLevel(level);
        if (bond.WantsRelay && RelayedLeader is { } relayedLeader)
            _step.Send(relayedLeader, RaftFrames.EncodeActivateLevel(level));
        return true;
    }

    private bool OnForwardMessage(BondView bond, ForwardMessage message)
    {
        // After a leadership transfer, the previous leader's acknowledgements may still arrive.
        if (message is ForwardMessage.CommandAck && _callsAcrossLeaderTransfer.GetAwaitedAckTerm(bond) is { } previousTerm)
            return OnForwardResponse(bond, message, previousTerm);
        if (_leadership is { } leadership)
            return OnForwardedRequest(leadership, bond, message);

        // A follower ignores responses from any member other than its current leader.
        return _acceptedLeader?.Member != bond.Member || OnForwardResponse(bond, message, _term);
    }

    // Runs on the leader. A forwarded call has a null token, because the bond and the request id identify it.
    private bool OnForwardedRequest(Leadership leadership, BondView bond, ForwardMessage message)
    {
        // A query that was sent in this term also counts as its sender's confirmation of this leader, which a ReadIndex read needs.
        if (message is ForwardMessage.Query query)
        {
            if (HasBacklog && _term == query.Term)
                leadership.ProgressTracker.OnActivity(bond); // long steps let the follower's Raft responses queue up behind its queries
            leadership.Submit(new QueuedRead(null, bond, query.RequestId, query.Bytes, _step.Now + _settings.QueryTimeout)
            { IsConfirmedBySender = query.Term == _term });
        }

        if (message is not ForwardMessage.Command call)
            return true;

        // Ignore a call that was sent in another term. The sender may have concluded that the call was lost, and already resent it.
        if (call.Term is { } intendedTerm && intendedTerm != _term)
            return true;
        if (call.Term is not null)
            leadership.ProgressTracker.OnActivity(bond); // proves liveness: the follower's Raft responses may be queued behind its calls
        foreach (var command in call.Commands)
        {
            if (!_log.IsValidCommand(command.Span))
                return false;
        }

        // Use the feature level of the last configuration entry, even if that entry is not yet known to be committed. The commands are
        // appended after that entry, so its level applies to them.
        if (!_log.AreSupportedByFeatureLevel(CollectionsMarshal.AsSpan(call.Commands), _log.Configs.Level))
            return false;
        leadership.Submit(null, bond, call.RequestId, CollectionsMarshal.AsSpan(call.Commands), SubmitMode.WaitForAppend);
        return true;
    }

    // A response shows that the leader is making progress, so it also extends the deadlines of requests that are still pending.
    // A request's sequence is its position in the send order.
    private bool OnForwardResponse(BondView bond, ForwardMessage message, Term term)
    {
        if (message is ForwardMessage.QueryResponse response && _pendingCalls.FindSequence(response.RequestId) is { } querySequence)
        {
            _pendingCalls.CompleteQuery(response.RequestId, QueryOutcome.Answered, response.Result, response.Position, _step.Effects);
            ExtendRequestDeadlines(bond, querySequence);
        }
        else if (message is ForwardMessage.QueryResponse refusal)
        {
            var queryId = ForwardMessage.QueryResponse.ToggleDeclined(refusal.RequestId);
            _pendingCalls.CompleteQuery(queryId, QueryOutcome.Declined, result: default, refusal.Position, _step.Effects);
        }

        if (message is not ForwardMessage.CommandAck ack)
            return true;
        var requestSequence = _pendingCalls.FindSequence(ack.RequestId);
        if (!_pendingCalls.TryAcknowledge(ack.RequestId, ack.AssignedRange, term, _step.Effects))
            return false;
        if (requestSequence is { } sequence)
            ExtendRequestDeadlines(bond, sequence);
        _pendingCalls.CompleteCommitted(_log.Store, Committed.Index, _step.Effects);
        return true;
    }
}
