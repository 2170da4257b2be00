using Mosaik.Groups.Protocol.Raft.Leaving;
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
    private readonly ProgressTracker _progress;
    private readonly Replicator _replicator;
    private readonly QueuedCalls _calls;
    private readonly QueuedReads _reads;
    private readonly StepContext _step;
    private readonly Departure _departure;
    private bool _isLeaving;
    private GroupMember? _successor;

    /// <summary>A node that was elected. <see cref="Begin"/> tells the others.</summary>
    /// <param name="settings">The settings.</param>
    /// <param name="step">Where effects go.</param>
    /// <param name="bonds">The bonds.</param>
    /// <param name="log">The log and the machine.</param>
    /// <param name="pending">Calls of this node.</param>
    /// <param name="progress">Who counts.</param>
    /// <param name="parts">Describes this part of the network.</param>
    /// <param name="departure">Who is leaving.</param>
    /// <param name="term">The term.</param>
    public Leadership(
        RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, PendingCalls pending, ProgressTracker progress, PartitionTieBreak parts, Departure departure,
        Term term)
    {
        (_step, _bonds, _log, _term, _progress, _departure) = (step, bonds, log, term, progress, departure);
        _replicator = new Replicator(settings, step, bonds, log, parts, term);
        _calls = new QueuedCalls(settings, step, pending);
        _reads = new QueuedReads(step, log);
        Quiescence = new Quiescence(settings, step, bonds, log, progress, _replicator);
        Quiescence.ForgetAnswers();
    }

    /// <summary>Whether heartbeats have stopped because nothing happens.</summary>
    public Quiescence Quiescence { get; }

    /// <summary>Who counts.</summary>
    public ProgressTracker ProgressTracker => _progress;

    /// <summary>Calls and queries that wait here.</summary>
    public int Waiting => _calls.Count + _reads.Count;

    /// <summary>Whether a quorum has answered lately, so that nobody else can be elected.</summary>
    public bool HasQuorum => _step.Now < _progress.Deadline;

    /// <summary>When <see cref="TryAdvance"/> has something to do, apart from ending a rest.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            if (Quiescence.IsOn)
                return TimeSpan.MaxValue;
            var next = _replicator.Deadline < _reads.Deadline ? _replicator.Deadline : _reads.Deadline;
            return next < _progress.Deadline ? next : _progress.Deadline;
        }
    }

    // One change at a time, and none before the leader knows that no change of an earlier term can still win.
    private bool IsRosterSettled => _log.Committed.Term == _term && _log.Configs.LastIndex <= _log.Committed.Index.Value;

    /// <summary>The first messages of the term.</summary>
    public void Begin()
    {
        if (_progress.Opening is { } opening)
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
        if (_progress.ConfirmsReads)
            _reads.Add(read);
        else
            _reads.Answer(read);
    }

    /// <summary>An answer to entries or to a heartbeat of this term.</summary>
    public void OnAnswer(BondView bond, in AppendEntriesResponse answer)
    {
        Quiescence.OnAnswer(bond, answer);
        var index = Math.Min(answer.LastIndex.Value, _log.Last.Index.Value);
        _progress.OnAnswer(bond, answer.Vote, index, Math.Min(answer.Tail.Round ?? 0, _replicator.Round));
    }

    /// <summary>A long message moves on a bond. Reads, whose round waits behind it, are not due before a time.</summary>
    public void OnMoving(BondView bond, TimeSpan until)
    {
        _progress.OnSignOfLife(bond);
        _reads.DeadlineExtension.Extend(until);
    }

    /// <summary>A bond was made.</summary>
    public void OnCome(BondView bond) => _replicator.Greet(bond);

    /// <summary>A bond has ended.</summary>
    public void OnGone(BondView bond)
    {
        _progress.OnGone(bond);
        _reads.DropThoseOf(bond);
    }

    /// <summary>Sends one member the entries behind a cursor once more.</summary>
    public void Repeat(BondView to, LogCursor cursor) => _replicator.Repeat(to, cursor);

    /// <summary>Does what is due. False: no quorum answers any more, and this node has to give up.</summary>
    public bool TryAdvance()
    {
        if (Quiescence.IsOn && _step.Now < Quiescence.Deadline)
            return true;
        Quiescence.End();
        if (_step.Now >= _progress.Deadline)
            return false;
        _reads.Expire();
        if (_step.Now < _replicator.Deadline)
            return true;
        if (Waiting > 0 || _isLeaving || _departure.IsAnyAnnounced || !Quiescence.TryBegin())
            _replicator.Heartbeat();
        _progress.OnHeartbeat(_log.Committed.Index.Value);
        return true;
    }

    /// <summary>Ends a turn. False: this node does not count any more, and leaves the lead to the others.</summary>
    public bool TryFlush(bool moreFollows)
    {
        AdvanceCommit();
        if (!TryChangeConfig())
            return false;
        if (_log.Committed.Term == _term && _reads.Begin(_replicator.Round + 1))
            _replicator.Want();
        if (!_isLeaving && _progress.TakesCommands)
            _calls.Append(_log, _replicator, _term);
        AdvanceCommit();
        NameSuccessor();
        if (_replicator.IsWanted || (!moreFollows && _replicator.HasNews))
            _replicator.Heartbeat();
        _reads.Answer(_progress);
        ReleaseLeavingMembers();
        return true;
    }

    /// <summary>
    /// Gives the lead away as soon as a member has everything: nothing more is appended here. False if no member could take over.
    /// </summary>
    public bool HandOver()
    {
        foreach (var bond in _bonds)
            _isLeaving |= _progress.MaySucceed(bond);
        return _isLeaving;
    }

    /// <summary>Nobody has taken over, and this node stays: it appends again. A successor that campaigns late is a candidate like others.</summary>
    public void KeepLead() => (_isLeaving, _successor) = (false, null);

    /// <summary>The lead is over, and the calls that wait here end. After a handover their callers send them to the successor.</summary>
    public void End()
    {
        if (_isLeaving)
        {
            _calls.Redirect();
            _reads.Redirect();
            return;
        }

        _calls.Fail();
        _reads.Fail();
    }

    private void AdvanceCommit()
    {
        var quorum = _progress.QuorumIndex(_log.Stored.Value);
        if (quorum <= _log.Committed.Index.Value || _log.Store.TermAt(new LogIndex(quorum)) != _term)
        {
            // What an earlier leader left open does not have to wait for a command if nobody who counts lacks it.
            quorum = _progress.CommonIndex;
        }

        _log.CommitUpTo(quorum, _progress);
    }

    /// <summary>Majority: appends the next change if one is due. False: this node was removed.</summary>
    private bool TryChangeConfig()
    {
        var committed = _log.Committed.Index.Value;
        if (_progress.TryNoteLeavingVoters(committed))
            _replicator.Want();
        if (_log.Configs.Current is null || !IsRosterSettled)
            return true;
        if (!_progress.HasLeader)
        {
            // A leaving leader names its successor first, so that the others need no election timeout.
            if (_departure.Phase != DeparturePhase.None)
                return true;
            _replicator.Heartbeat();
            return false;
        }

        if (!_isLeaving && _progress.NextChange(committed) is { } change)
        {
            Quiescence.End();
            AppendOwn(change.Encode());
        }

        return true;
    }

    // The successor is not released: it leads next, and then decides for itself.
    private void ReleaseLeavingMembers()
    {
        if (!_departure.IsAnyAnnounced)
            return;
        foreach (var member in _departure.Waiting)
        {
            if (member != _successor && _progress.MayRelease(member, IsRosterSettled))
                _departure.Release(member);
        }
    }

    private void AppendOwn(ReadOnlyMemory<byte> bytes)
    {
        var previous = _log.Last;
        var entry = new LogEntry(_term, bytes);
        if (!_log.TryAppend(entry))
            throw new InvalidOperationException("The leader's membership change does not match the current voter set.");
        _replicator.Send(previous, [entry]);
    }

    // So that the others need not miss this leader first (docs/protocol/groups.md#leadership-transfer).
    private void NameSuccessor()
    {
        if (!_isLeaving || _successor is not null || _log.Committed.Index != _log.Last.Index)
            return;

        // A member that is leaving too is chosen only if no other could take over.
        var phase = DeparturePhase.Announced;
        foreach (var bond in _bonds)
        {
            if (bond is { IsExtended: true, Departure: DeparturePhase.None } && _progress.MaySucceed(bond) && _progress.AcknowledgedBy(bond) is not null)
                phase = DeparturePhase.None;
        }

        foreach (var bond in _bonds)
        {
            if (bond.Departure != phase || !_progress.MaySucceed(bond))
                continue;
            if (!bond.IsExtended || _progress.AcknowledgedBy(bond) is not { } acknowledged || acknowledged < _log.Last.Index.Value)
                continue;

            // Once: who does not want to lead is not asked again, and the others find out by themselves. Everybody is told, because
            // the calls of all members end well if they hear of the last commit before the lead is gone.
            _successor = bond.Member;
            _replicator.Heartbeat(bond.Peer);
            return;
        }
    }
}
