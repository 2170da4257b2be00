using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft;

// Handles calls: the commands and queries that the local application submits, or that a follower forwards over its bond (connection) to the
// leader (docs/protocol/groups.md#calls).
internal sealed partial class RaftCore
{
    /// <summary>When this follower last received a message from its leader; <see cref="TimeSpan.MinValue"/> if it has no leader.</summary>
    public TimeSpan LeaderHeardAt => _following?.HeardAt ?? TimeSpan.MinValue;

    /// <inheritdoc cref="ConfigLog.IsSealed"/>
    public bool IsSealed => _log.Configs.IsSealed;

    /// <summary>
    /// Returns a searchable view of the entries up to <paramref name="term"/> that survived a leader change. Returns null until the new
    /// leader's log is known. In Available mode, the other side of a partition may hold additional entries.
    /// </summary>
    public EntrySearch? SurvivorsOf(Term term)
    {
        if (_settings.IsMajority)
            return Committed.Term > term ? new EntrySearch(_log.Store, Committed.Index, hasKinds: true) : null;
        if (!Online || _term <= term)
            return null;
        return new EntrySearch(_log.Store, _following is { } leader ? new LogIndex(leader.ReportedIndex) : _log.Last.Index, hasKinds: false);
    }

    /// <summary>Resumes waiting for uncommitted commands that an earlier leader appended.</summary>
    /// <param name="token">Identifies the call. Calls must be registered in log order.</param>
    /// <param name="assigned">The log indices of the commands.</param>
    /// <param name="term">The term in which they were appended.</param>
    public void Await(object token, LogRange assigned, Term term) => _pending.AddAppended(token, assigned, term);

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
        Enter(now, effects);
        EndQuiescence();
        if (!_authorized)
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.Unauthorized);
        else if (HoldsCalls)
            effects.Commands.Add(new CommandCompletion(token, CommandFailure.Redirected, null));
        else if (_election is not null)
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.Candidate);
        else if (!_log.FitsLevel(commands, _log.ActiveLevel))
            _step.Fail(token, OfflineOutcome.NotSubmitted, Online ? OfflineReason.UpgradePending : OfflineReason.NoLeader);
        else if (IsSealed)
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.MigrationPending);
        else if (IsMinority || !_provider.TryPrepare(commands[0]))
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.NoLeader);
        else if (_leading is { } leading)
            leading.Submit(token, null, null, commands, mode);
        else if (State != RaftState.Running)
            _step.Fail(token, OfflineOutcome.NotSubmitted, State == RaftState.Diverged ? OfflineReason.Diverged : OfflineReason.NoLeader);
        else if (_following is not { } leader || _bonds.Find(leader.Member) is not { } bond)
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.NoLeader);
        else if (RaftFrames.SizeOf(commands) > _settings.MaxForwardBytes)
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.TooLarge);
        else
            _step.Send(bond, RaftFrames.ForwardCommand(
                commands, _pending.AddForward(token, commands.Length, mode, bond, now + _settings.ForwardTimeout), bond.IsExtended ? _term : null));
        Exit();
    }

    /// <summary>
    /// Submits a query, which produces exactly one <see cref="QueryCompletion"/>, now or later. Strong queries are answered by the leader,
    /// and weak queries by the local state machine.
    /// </summary>
    public void Query(object token, ReadOnlyMemory<byte> query, bool isStrong, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (isStrong)
            EndQuiescence();
        var deadline = now + _settings.QueryTimeout;
        if (State == RaftState.Diverged)
            effects.Queries.Add(new QueryCompletion(token, QueryOutcome.Diverged, default, Committed.Index, null));
        else if (!isStrong)
            _log.Answer(token, query);
        else if (HoldsCalls)
            effects.Queries.Add(QueryCompletion.Redirected(token));
        else if (IsMinority)
            effects.Queries.Add(new QueryCompletion(token, QueryOutcome.Offline, default, default, null));
        else if (_leading is { } leading)
            leading.Submit(new Read(token, null, 0, query, deadline));
        else if (_following is { } leader && _bonds.Find(leader.Member) is { } bond && State == RaftState.Running)
            _step.Send(bond, RaftFrames.ForwardQuery(query.Span, _pending.AddQuery(token, bond, deadline)));
        else
            effects.Queries.Add(new QueryCompletion(token, QueryOutcome.Offline, default, default, null));
        Exit();
    }

    /// <summary>
    /// Asks the leader to activate a feature level (state machine version), or returns what currently prevents that. The leader neither
    /// acknowledges nor stores the request, so the caller must repeat it until <see cref="RaftStatus.ActiveLevel"/> reaches the level.
    /// </summary>
    public LevelObstacle? RequestLevel(int level, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        var obstacle = LevelObstacle.Find(level, _settings, _bonds, _log.Configs);
        if (obstacle is null && Online)
        {
            _leading?.Activate(level, _settings);
            if (LeaderBond is { } leader)
                _step.Send(leader, RaftFrames.ActivateLevel(level));
        }

        Exit();
        return obstacle;
    }

    /// <summary>
    /// Asks the leader to seal the group (make it read-only), or reports that this node agrees to unseal it. The caller must repeat the
    /// request, as with <see cref="RequestLevel"/>.
    /// </summary>
    public LevelObstacle? RequestSeal(bool isSealed, TimeSpan now, RaftEffects effects)
    {
        if (_log.ActiveLevel < ConfigEntry.SealLevel)
            return isSealed ? RequestLevel(ConfigEntry.SealLevel, now, effects) : null;
        Enter(now, effects);
        _leading?.SetSealed(isSealed);
        if (LeaderBond is { } leader)
            _step.Send(leader, RaftFrames.SealRequest(isSealed));
        Exit();
        return null;
    }

    private bool OnSeal(BondView bond, ReadOnlySpan<byte> message)
    {
        if (message is not [_, <= 1 and var isSealed, ..] || _settings.MaxLevel < ConfigEntry.SealLevel)
            return false;
        bond.UnsealRequestedAt = isSealed == 0 ? _step.Now : null;
        if (isSealed == 1)
            _leading?.SetSealed(isSealed: true);
        return true;
    }

    private bool OnActivateLevel(ReadOnlySpan<byte> message)
    {
        if (message is not [_, var level, ..] || level > _settings.MaxLevel)
            return false;
        _leading?.Activate(level, _settings);
        return true;
    }

    private bool OnForward(BondView bond, ForwardMessage message)
    {
        if (message is ForwardMessage.CommandAck && _carried.TermOfAcksOn(bond) is { } earlier)
            return OnForwardResponse(bond, message, earlier);
        if (_leading is { } leading)
            return OnForwarded(leading, bond, message);

        // A follower accepts responses only from its current leader.
        return _following?.Member != bond.Member || OnForwardResponse(bond, message, _term);
    }

    private bool OnForwarded(Leadership leading, BondView bond, ForwardMessage message)
    {
        if (message is ForwardMessage.Query query)
            leading.Submit(new Read(null, bond, query.RequestId, query.Bytes, _step.Now + _settings.QueryTimeout));
        if (message is not ForwardMessage.Command call)
            return true;

        // Ignore a call that was sent in another term. The sender may have concluded that the call was lost, and already resent it.
        if (call.Term is { } intendedTerm && intendedTerm != _term)
            return true;
        if (call.Term is not null)
            leading.ProgressTracker.OnActivity(bond); // proves liveness: the follower's Raft responses may be queued behind its calls
        foreach (var command in call.Commands)
        {
            if (!_log.IsCommand(command.Span))
                return false;
        }

        // Use the feature level of the last configuration entry, even if that entry is not yet known to be committed. The commands are
        // appended after that entry, so its level applies to them.
        if (!_log.FitsLevel(CollectionsMarshal.AsSpan(call.Commands), _log.Configs.Level))
            return false;
        leading.Submit(null, bond, call.RequestId, CollectionsMarshal.AsSpan(call.Commands), SubmitMode.Feed);
        return true;
    }

    private bool OnForwardResponse(BondView bond, ForwardMessage message, Term term)
    {
        if (message is ForwardMessage.QueryResponse response && _pending.SequenceOf(response.RequestId) is { } querySequence)
        {
            _pending.Answer(response.RequestId, response.Result, response.Position, _step.Effects);
            ExtendDeadlines(bond, querySequence);
        }

        if (message is not ForwardMessage.CommandAck ack)
            return true;
        var sent = _pending.SequenceOf(ack.RequestId);
        if (!_pending.TryAcknowledge(ack.RequestId, ack.Assigned, term, _step.Effects))
            return false;
        if (sent is { } sequence)
            ExtendDeadlines(bond, sequence);
        _pending.Commit(_log.Store, Committed.Index, _step.Effects);
        return true;
    }
}
