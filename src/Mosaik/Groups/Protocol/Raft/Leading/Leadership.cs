using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>The leader's state and logic for one term. It is discarded when the node steps down (docs/protocol/groups.md#leading).</summary>
internal sealed class Leadership
{
    private readonly RaftSettings _settings;
    private readonly BondTable _bonds;
    private readonly RaftLog _log;
    private readonly Term _term;
    private readonly ProgressTracker _progress;
    private readonly Replicator _replicator;
    private readonly QueuedCalls _calls;
    private readonly QueuedReads _reads;
    private readonly StepContext _step;
    private readonly Departure _departure;
    private bool _isTransferring;
    private GroupMember? _successor;
    private TimeSpan? _displacedAt;

    // Whether calls are held until the log is fully committed. A voter set that is reduced to a minority must not inherit an uncommitted
    // write, because its smaller quorum would commit it.
    private bool _isDraining;

    /// <summary>Creates the state of a newly elected leader. <see cref="Begin"/> announces it to the other members.</summary>
    public Leadership(
        RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, PendingCalls pending, ProgressTracker progress, PartitionTieBreak tieBreak, Departure departure,
        Term term)
    {
        (_step, _bonds, _log, _term, _progress, _departure) = (step, bonds, log, term, progress, departure);
        _settings = settings;
        _replicator = new Replicator(settings, step, bonds, log, tieBreak, term);
        _calls = new QueuedCalls(settings, step, pending);
        _reads = new QueuedReads(step, log);
        Quiescence = new Quiescence(settings, step, bonds, log, progress, _replicator);
        Quiescence.ClearResponses();
    }

    /// <summary>Suspends heartbeats while the group is idle.</summary>
    public Quiescence Quiescence { get; }

    public ProgressTracker ProgressTracker => _progress;

    /// <summary>The number of queued calls and queries.</summary>
    public int Waiting => _calls.Count + _reads.Count;

    /// <summary>Whether a quorum has responded within the election timeout (check-quorum).</summary>
    public bool HasQuorum => _step.Now < _progress.Deadline;

    /// <summary>When <see cref="TryAdvance"/> is next due, not counting the end of quiescence.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            if (Quiescence.IsActive)
                return TimeSpan.MaxValue;
            var next = _replicator.Deadline < _reads.Deadline ? _replicator.Deadline : _reads.Deadline;
            return next < _progress.Deadline ? next : _progress.Deadline;
        }
    }

    // Membership changes go one at a time, and only after a commit in this term, so that no change of an earlier term can still win.
    private bool IsConfigCommitted => _log.Committed.Term == _term && _log.Configs.LastIndex <= _log.Committed.Index.Value;

    /// <summary>Sends the first messages of the term.</summary>
    public void Begin()
    {
        if (_progress.FirstEntry is { } opening)
        {
            AppendOwn(opening);
            return;
        }

        _replicator.ResendLastEntry();
        _replicator.Heartbeat();
    }

    /// <summary>Queues a call, which is appended at the end of the step.</summary>
    public void Submit(
        object? token, BondView? from, ulong? requestId, ReadOnlySpan<ReadOnlyMemory<byte>> commands, SubmitMode mode) =>
        _calls.Add(token, from, requestId, _log.Stamp(commands), mode);

    /// <summary>Answers a strong query immediately in Available, and after a ReadIndex round in Majority.</summary>
    public void Submit(Read read)
    {
        if (_progress.ConfirmsReads)
            _reads.Add(read);
        else
            _reads.Answer(read);
    }

    /// <summary>Appends the entry that activates a feature level, if that is possible now.</summary>
    public void Activate(int level, RaftSettings settings)
    {
        if (level <= _log.Configs.Level || _log.Configs.Current is not { } voterSet || !IsConfigCommitted || _isTransferring
            || !voterSet.Contains(settings.Member) || LevelObstacle.Find(level, settings, _bonds, _log.Configs) is not null)
            return;
        Quiescence.End();
        var voters = new VoterSet(voterSet.Members, settings.TargetSizeOf(voterSet));
        AppendOwn(new ConfigEntry(ConfigChangeKind.Activate, settings.Member, voters) { Level = level, IsSealed = _log.Configs.IsSealed }.Encode());
    }

    /// <summary>Appends the entry that seals or unseals the group, if that is possible now. Only the leader's own request can unseal it.</summary>
    public void SetSealed(bool isSealed)
    {
        if (isSealed == _log.Configs.IsSealed || _log.Configs is not { Level: >= ConfigEntry.SealLevel, Current: { } current }
            || _isTransferring || !IsConfigCommitted || !current.Contains(_settings.Member) || current.Count != current.TargetSize)
            return;
        if (!isSealed && !SealRelease.IsAgreed(current, _settings.Member, _bonds, _step.Now))
            return;
        Quiescence.End();
        AppendOwn(new ConfigEntry(ConfigChangeKind.Seal, _settings.Member, current) { IsSealed = isSealed, Level = _log.Configs.Level }.Encode());
    }

    /// <summary>Handles an AppendEntries response of this term.</summary>
    public void OnResponse(BondView bond, in AppendEntriesResponse response)
    {
        Quiescence.OnResponse(bond, response);
        var index = Math.Min(response.LastIndex.Value, _log.Last.Index.Value);
        _progress.OnResponse(bond, response.Vote, index, Math.Min(response.Tail.Round ?? 0, _replicator.Round));
    }

    /// <summary>Extends the deadlines of reads, because their round is queued after a large message that is making progress.</summary>
    public void OnTransferProgress(BondView bond, TimeSpan until)
    {
        _progress.OnActivity(bond);
        _reads.DeadlineExtension.Extend(until);
    }

    /// <summary>Sends a heartbeat on a new bond.</summary>
    public void OnBondUp(BondView bond) => _replicator.SendHeartbeatTo(bond);

    /// <summary>Updates the progress and drops the forwarded reads of a closed bond.</summary>
    public void OnBondDown(BondView bond)
    {
        _progress.OnBondDown(bond);
        _reads.DropForwardedBy(bond);
    }

    /// <summary>Resends the entries after a cursor to one member.</summary>
    public void Resend(BondView to, LogCursor cursor) => _replicator.Resend(to, cursor);

    /// <summary>Runs the timers that are due. Returns false if the leader must step down because no quorum responds.</summary>
    public bool TryAdvance()
    {
        if (Quiescence.IsActive && _step.Now < Quiescence.Deadline)
            return true;
        Quiescence.End();
        if (_step.Now >= _progress.Deadline)
            return false;
        _reads.Expire();
        if (_step.Now < _replicator.Deadline)
            return true;
        if (Waiting > 0 || _isTransferring || _departure.IsAnyAnnounced || !Quiescence.TryBegin())
            _replicator.Heartbeat();
        _progress.OnHeartbeat(_log.Committed.Index.Value);
        return true;
    }

    /// <summary>Ends a step. Returns false if the leader must step down because it is not in the voter set.</summary>
    public bool TryFlush(bool moreFollows)
    {
        AdvanceCommit();
        if (!TryChangeConfig())
            return false;
        if (_log.Committed.Term == _term && _reads.AssignRound(_replicator.Round + 1))
            _replicator.RequestHeartbeat();
        if (_log.Configs.IsMinority)
            _calls.RejectWrites();
        if (_log.Configs.IsSealed)
            _calls.RejectWrites(OfflineReason.MigrationPending);
        if (!_isTransferring && !_isDraining && _progress.AcceptsCommands)
            _calls.Append(_log, _replicator, _term);
        AdvanceCommit();
        NameSuccessor();
        if (_replicator.IsHeartbeatRequested || (!moreFollows && _replicator.HasUnannouncedCommit))
            _replicator.Heartbeat();
        _reads.Answer(_progress);
        ReleaseLeavingMembers();
        return true;
    }

    /// <summary>Stops appending, and transfers leadership once a member has the whole log. Returns false if no member could take over.</summary>
    public bool BeginTransfer()
    {
        foreach (var bond in _bonds)
            _isTransferring |= _progress.CanBeSuccessor(bond);
        return _isTransferring;
    }

    /// <summary>Cancels the transfer and resumes appending. A successor that campaigns late is an ordinary candidate.</summary>
    public void CancelTransfer() => (_isTransferring, _successor) = (false, null);

    /// <summary>Fails the queued calls and queries when leadership ends, or redirects them to the successor after a transfer.</summary>
    public void End()
    {
        if (_isTransferring)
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
            // Entries of earlier terms need not wait for a new command if every counted member has them.
            quorum = _progress.CommonIndex;
        }

        _log.CommitUpTo(quorum, _progress);
    }

    /// <summary>Majority: appends the next membership change if one is due. Returns false if this node is not in the voter set.</summary>
    private bool TryChangeConfig()
    {
        var committed = _log.Committed.Index.Value;
        _isDraining = false;
        if (_progress.TryRecordLeavingVoters(committed))
            _replicator.RequestHeartbeat();
        if (_log.Configs.Current is null || !IsConfigCommitted)
            return true;
        if (!_progress.HasLeader)
        {
            // A leaving leader names its successor first, so that the others need no election timeout.
            if (_departure.Phase != DeparturePhase.None || TryYieldToDurableVoter())
                return true;
            _replicator.Heartbeat();
            return false;
        }

        if (!_isTransferring && _progress.NextChange(committed) is { } change)
        {
            Quiescence.End();
            _isDraining = change.IsMinority() && _log.Committed != _log.Last;
            if (!_isDraining)
                AppendOwn((change with { Level = _log.Configs.Level, IsSealed = _log.Configs.IsSealed }).Encode());
        }

        return true;
    }

    // A leader that has lost its vote to a member with a disk also names a successor. No driver limits that wait, so it is limited here.
    private bool TryYieldToDurableVoter() => !_settings.IsDurable && _departure.Selection.UsesDisks
        && _step.Now < (_displacedAt ??= _step.Now) + _settings.ElectionTimeout && BeginTransfer();

    // The successor is not released: it leads next, and then decides for itself.
    private void ReleaseLeavingMembers()
    {
        if (!_departure.IsAnyAnnounced)
            return;
        foreach (var member in _departure.Waiting)
        {
            if (member != _successor && _progress.MayRelease(member, IsConfigCommitted))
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

    // Naming a successor spares the followers an election timeout (docs/protocol/groups.md#leadership-transfer).
    private void NameSuccessor()
    {
        if (!_isTransferring || _successor is not null || _log.Committed.Index != _log.Last.Index)
            return;

        // A member that is leaving too is chosen only if no other could take over.
        var phase = DeparturePhase.Announced;
        foreach (var bond in _bonds)
        {
            if (bond is { IsExtended: true, Departure: DeparturePhase.None } && _progress.CanBeSuccessor(bond) && _progress.MatchIndexOf(bond) is not null)
                phase = DeparturePhase.None;
        }

        foreach (var bond in _bonds)
        {
            if (bond.Departure != phase || !_progress.CanBeSuccessor(bond))
                continue;
            if (!bond.IsExtended || _progress.MatchIndexOf(bond) is not { } acknowledged || acknowledged < _log.Last.Index.Value)
                continue;

            // The successor is named only once. If it declines, the others hold an ordinary election. All members get the heartbeat, because their
            // calls succeed only if they learn of the last commit before the leader steps down.
            _successor = bond.Member;
            _replicator.Heartbeat(bond.Peer);
            return;
        }
    }
}
