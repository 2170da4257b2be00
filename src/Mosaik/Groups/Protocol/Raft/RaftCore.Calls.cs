using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft;

// Commands and queries: of this node, and forwarded ones (docs/protocol/groups.md#calls).
internal sealed partial class RaftCore
{
    /// <summary>When the leader that this node follows was heard last; <see cref="TimeSpan.MinValue"/> = there is none.</summary>
    public TimeSpan LeaderHeardAt => _following?.HeardAt ?? TimeSpan.MinValue;

    /// <summary>
    /// What has stayed of all that was appended up to a term: the entries of this log up to an index. Null while that is not known. In
    /// Available it holds for the history that this node has now.
    /// </summary>
    public EntrySearch? RemainsOf(Term term)
    {
        if (_settings.IsMajority)
            return Committed.Term > term ? new EntrySearch(_log.Store, Committed.Index, hasKinds: true) : null;
        if (!Online || _term <= term)
            return null;
        return new EntrySearch(_log.Store, _following is { } leader ? new LogIndex(leader.Told) : _log.Last.Index, hasKinds: false);
    }

    /// <summary>Waits once more for commands that an earlier leader has appended, and that are not committed yet.</summary>
    /// <param name="token">The call. No other one waits for later entries.</param>
    /// <param name="assigned">Where they are.</param>
    /// <param name="term">In which they were appended.</param>
    public void Await(object token, LogRange assigned, Term term) => _pending.AddExecute(token, assigned, term);

    /// <summary>
    /// Submits commands that stay together and in order. Ends with exactly one <see cref="CommandCompletion"/>, at once
    /// or later.
    /// </summary>
    /// <param name="token">The call; given back in its completion, and to the machine when the commands were applied.</param>
    /// <param name="commands">The encoded commands, without kind bytes; at least one. Kept, not copied, in
    /// Available.</param>
    /// <param name="mode">What to wait for.</param>
    /// <param name="now">The time.</param>
    /// <param name="effects">What to do.</param>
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
        else if (!_provider.TryPrepare(commands[0]))
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.NoLeader);
        else if (_leading is { } leading)
            leading.Take(token, null, null, commands, mode);
        else if (State != RaftState.Running)
            _step.Fail(token, OfflineOutcome.NotSubmitted, State == RaftState.Diverged ? OfflineReason.Diverged : OfflineReason.NoLeader);
        else if (_following is not { } leader || _bonds.Find(leader.Member) is not { } bond)
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.NoLeader);
        else if (RaftFrames.SizeOf(commands) > _settings.MaxForwardBytes)
            _step.Fail(token, OfflineOutcome.NotSubmitted, OfflineReason.TooLarge);
        else
            _step.Send(bond, RaftFrames.ForwardCommand(
                commands, _pending.AddForward(token, commands.Length, mode, bond, now + _settings.ForwardTimeout), bond.IsExtended ? _term : null));
        Leave();
    }

    /// <summary>
    /// Asks a query. Ends with exactly one <see cref="QueryCompletion"/>, at once or later.
    /// </summary>
    /// <param name="token">The query; given back in its completion.</param>
    /// <param name="query">The encoded query.</param>
    /// <param name="isStrong">Whether the leader answers; otherwise the local state does.</param>
    /// <param name="now">The time.</param>
    /// <param name="effects">What to do.</param>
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
        else if (_leading is { } leading)
            leading.Take(new Read(token, null, 0, query, deadline));
        else if (_following is { } leader && _bonds.Find(leader.Member) is { } bond && State == RaftState.Running)
            _step.Send(bond, RaftFrames.ForwardQuery(query.Span, _pending.AddQuery(token, bond, deadline)));
        else
            effects.Queries.Add(new QueryCompletion(token, QueryOutcome.Offline, default, default, null));
        Leave();
    }

    private bool OnForward(BondView bond, ForwardMessage message)
    {
        if (message is ForwardMessage.CommandAck && _carried.TermOfAnswersOn(bond) is { } earlier)
            return OnAnswered(bond, message, earlier);
        if (_leading is { } leading)
            return OnForwarded(leading, bond, message);

        // Only the current leader answers calls, and only it is believed.
        return _following?.Member != bond.Member || OnAnswered(bond, message, _term);
    }

    private bool OnForwarded(Leadership leading, BondView bond, ForwardMessage message)
    {
        if (message is ForwardMessage.Query query)
            leading.Take(new Read(null, bond, query.RequestId, query.Bytes, _step.Now + _settings.QueryTimeout));
        if (message is not ForwardMessage.Command call)
            return true;

        // Its caller may have seen that term end without it, and sent it again.
        if (call.Term is { } meant && meant != _term)
            return true;
        if (call.Term is not null)
            leading.ProgressTracker.OnSignOfLife(bond); // its answers wait behind its calls
        foreach (var command in call.Commands)
        {
            if (!_log.IsCommand(command.Span))
                return false;
        }

        leading.Take(null, bond, call.RequestId, CollectionsMarshal.AsSpan(call.Commands), SubmitMode.Feed);
        return true;
    }

    private bool OnAnswered(BondView bond, ForwardMessage message, Term term)
    {
        if (message is ForwardMessage.QueryResponse response && _pending.PlaceOf(response.RequestId) is { } asked)
        {
            _pending.Answer(response.RequestId, response.Result, response.Position, _step.Effects);
            PutOffCalls(bond, asked);
        }

        if (message is not ForwardMessage.CommandAck ack)
            return true;
        var sent = _pending.PlaceOf(ack.RequestId);
        if (!_pending.TryAcknowledge(ack.RequestId, ack.Assigned, term, _step.Effects))
            return false;
        if (sent is { } place)
            PutOffCalls(bond, place);
        _pending.Commit(_log.Store, Committed.Index, _step.Effects);
        return true;
    }
}
