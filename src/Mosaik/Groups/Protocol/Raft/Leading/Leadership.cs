using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// What a node does and knows as long as it leads one term, and not a moment longer (docs/protocol/groups.md#leading).
/// </summary>
internal sealed class Leadership
{
    private readonly BondTable _bonds;
    private readonly RaftLog _log;
    private readonly Term _term;
    private readonly Committee _committee;
    private readonly Replicator _replicator;
    private readonly QueuedCalls _calls;
    private readonly QueuedReads _reads;
    private readonly Turn _turn;
    private bool _isLeaving;
    private bool _hasSuccessor;

    /// <summary>A node that was elected. <see cref="Begin"/> tells the others.</summary>
    /// <param name="settings">The settings.</param>
    /// <param name="turn">Where effects go.</param>
    /// <param name="bonds">The bonds.</param>
    /// <param name="log">The log and the machine.</param>
    /// <param name="pending">Calls of this node.</param>
    /// <param name="committee">Who counts.</param>
    /// <param name="parts">Describes this part of the network.</param>
    /// <param name="term">The term.</param>
    public Leadership(
        RaftSettings settings, Turn turn, BondTable bonds, RaftLog log, PendingCalls pending, Committee committee, Parts parts, Term term)
    {
        (_turn, _bonds, _log, _term, _committee) = (turn, bonds, log, term, committee);
        _replicator = new Replicator(settings, turn, bonds, log, parts, term);
        _calls = new QueuedCalls(settings, turn, pending);
        _reads = new QueuedReads(turn, log);
        Rest = new Rest(settings, turn, bonds, log, committee, _replicator);
        Rest.ForgetAnswers();
    }

    /// <summary>Whether heartbeats have stopped because nothing happens.</summary>
    public Rest Rest { get; }

    /// <summary>Who counts.</summary>
    public Committee Committee => _committee;

    /// <summary>Calls and queries that wait here.</summary>
    public int Waiting => _calls.Count + _reads.Count;

    /// <summary>Whether a quorum has answered lately, so that nobody else can be elected.</summary>
    public bool HasQuorum => _turn.Now < _committee.Deadline;

    /// <summary>When <see cref="TryAdvance"/> has something to do, apart from ending a rest.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            if (Rest.IsOn)
                return TimeSpan.MaxValue;
            var next = _replicator.Deadline < _reads.Deadline ? _replicator.Deadline : _reads.Deadline;
            return next < _committee.Deadline ? next : _committee.Deadline;
        }
    }

    /// <summary>The first messages of the term.</summary>
    public void Begin()
    {
        if (_committee.Opening is { } opening)
        {
            AppendOwn(opening);
            return;
        }

        _replicator.RepeatLastEntry();
        _replicator.Heartbeat();
    }

    /// <summary>Takes a call; it is appended at the end of the turn.</summary>
    public void Take(
        object? token, BondView? from, ulong? requestId, ReadOnlySpan<ReadOnlyMemory<byte>> commands, SubmitMode mode) =>
        _calls.Add(token, from, requestId, _log.Stamp(commands), mode);

    /// <summary>Answers a strong query, at once or when a quorum has confirmed that this node leads still.</summary>
    public void Take(Read read)
    {
        if (_committee.ConfirmsReads)
            _reads.Add(read);
        else
            _reads.Answer(read);
    }

    /// <summary>An answer to entries or to a heartbeat of this term.</summary>
    public void OnAnswer(BondView bond, in AppendEntriesResponse answer)
    {
        Rest.OnAnswer(bond, answer);
        var index = Math.Min(answer.LastIndex.Value, _log.Last.Index.Value);
        _committee.OnAnswer(bond, answer.Vote, index, Math.Min(answer.Tail.Round ?? 0, _replicator.Round));
    }

    /// <summary>A long message moves on a bond. Reads, whose round waits behind it, are not due before a time.</summary>
    public void OnMoving(BondView bond, TimeSpan until)
    {
        _committee.OnSignOfLife(bond);
        _reads.Grace.Extend(until);
    }

    /// <summary>A bond was made.</summary>
    public void OnCome(BondView bond) => _replicator.Greet(bond);

    /// <summary>A bond has ended.</summary>
    public void OnGone(BondView bond)
    {
        _committee.OnGone(bond);
        _reads.DropThoseOf(bond);
    }

    /// <summary>Sends one member the entries behind a cursor once more.</summary>
    public void Repeat(BondView to, LogCursor cursor) => _replicator.Repeat(to, cursor);

    /// <summary>Does what is due. False: no quorum answers any more, and this node has to give up.</summary>
    public bool TryAdvance()
    {
        if (Rest.IsOn && _turn.Now < Rest.Deadline)
            return true;
        Rest.End();
        if (_turn.Now >= _committee.Deadline)
            return false;
        _reads.Expire();
        if (_turn.Now < _replicator.Deadline)
            return true;
        if (Waiting > 0 || _isLeaving || !Rest.TryBegin())
            _replicator.Heartbeat();
        _committee.OnHeartbeat(_log.Committed.Index.Value);
        return true;
    }

    /// <summary>Ends a turn. False: this node does not count any more, and leaves the lead to the others.</summary>
    public bool TryFlush(bool moreFollows)
    {
        AdvanceCommit();
        if (!TryChangeRoster())
            return false;
        if (_log.Committed.Term == _term && _reads.Begin(_replicator.Round + 1))
            _replicator.Want();
        if (!_isLeaving && _committee.TakesCommands)
            _calls.Append(_log, _replicator, _term);
        AdvanceCommit();
        NameSuccessor();
        if (_replicator.IsWanted || (!moreFollows && _replicator.HasNews))
            _replicator.Heartbeat();
        _reads.Answer(_committee);
        return true;
    }

    /// <summary>
    /// Gives the lead away as soon as a member has everything: nothing more is appended here. Whether there is anybody.
    /// </summary>
    public bool HandOver() => _isLeaving = _bonds.Count > 0;

    /// <summary>Nobody has taken over, and this node stays: it appends again. A successor that campaigns late is a candidate like others.</summary>
    public void KeepLead() => (_isLeaving, _hasSuccessor) = (false, false);

    /// <summary>The lead is over: nobody can say how the calls end that wait here.</summary>
    public void End()
    {
        _calls.Fail();
        _reads.Fail();
    }

    private void AdvanceCommit()
    {
        var quorum = _committee.QuorumIndex(_log.Stored.Value);
        if (quorum <= _log.Committed.Index.Value || _log.Store.TermAt(new LogIndex(quorum)) != _term)
        {
            // What an earlier leader left open does not have to wait for a command if nobody who counts lacks it.
            quorum = _committee.CommonIndex;
        }

        _log.CommitUpTo(quorum, _committee);
    }

    /// <summary>Majority: appends the next change if one is due. False: this node was removed.</summary>
    private bool TryChangeRoster()
    {
        var committed = _log.Committed;
        if (_log.Rosters.Current is null || committed.Term != _term || _log.Rosters.LastIndex > committed.Index.Value)
            return true;
        if (!_committee.HasLeader)
        {
            _replicator.Heartbeat();
            return false;
        }

        if (_committee.NextChange(committed.Index.Value) is { } change)
            AppendOwn(change.Encode());
        return true;
    }

    private void AppendOwn(ReadOnlyMemory<byte> bytes)
    {
        var previous = _log.Last;
        var entry = new LogEntry(_term, bytes);
        if (!_log.TryAppend(entry))
            throw new InvalidOperationException("The own roster change does not follow the roster in force.");
        _replicator.Send(previous, [entry]);
    }

    // So that the others need not miss this leader first (docs/protocol/groups.md#handing-over).
    private void NameSuccessor()
    {
        if (!_isLeaving || _hasSuccessor || _log.Committed.Index != _log.Last.Index)
            return;
        foreach (var bond in _bonds)
        {
            if (!bond.IsExtended || _committee.AcknowledgedBy(bond) is not { } acknowledged || acknowledged < _log.Last.Index.Value)
                continue;

            // Once: who does not want to lead is not asked again, and the others find out by themselves. Everybody is told, because
            // the calls of all members end well if they hear of the last commit before the lead is gone.
            _hasSuccessor = true;
            _replicator.Heartbeat(bond.Peer);
            return;
        }
    }
}
