using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Placing;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// The Raft leader's state and logic for one term (docs/protocol/groups.md#leading). During a step (one iteration of the group's event
/// loop), the leader only queues calls (writes) and reads, and records responses. <see cref="TryFlush"/> then appends, commits and answers.
/// </summary>
/// <remarks>
/// <para>A group runs in one of two modes, whose quorum rules the progress tracker implements. Majority mode is standard Raft, with a voter
/// set that is changed through config entries. Available mode has no voter set, so each side of a partition can commit.</para>
/// <para>A member that shuts down announces its departure, and then awaits its release: the leader's permission to stop. A departing leader
/// first transfers leadership to another member, the successor.</para>
/// </remarks>
internal sealed class Leadership
{
    private readonly RaftSettings _settings;
    private readonly BondTable _bonds;
    private readonly RaftLog _log;
    private readonly Term _term;
    private readonly ProgressTracker _progress;
    private readonly Replicator _replicator;
    private readonly CommitFeed _feed;
    private readonly QueuedCalls _calls;
    private readonly QueuedReads _reads;
    private readonly StepContext _step;
    private readonly DepartureTracker _departure;
    private readonly KnownMembers _knownMembers;
    private bool _isTransferringLeadership;
    private GroupMember? _successor;
    private PeerId? _preferredSuccessor;
    private TimeSpan? _transferDeadline; // null if the driver cancels the transfer
    private TimeSpan? _removedFromVoterSetAt;
    private TimeSpan _nextCommitSampleAt;

    // The last entry of the log when the term started. In Majority mode, that is the term's first entry, which commits the earlier ones.
    private LogIndex _takeoverIndex;
    private readonly TimeSpan _electedAt;

    // Whether new calls are delayed until the whole log is committed. This is required before the voter set shrinks below a majority of its
    // configured (target) size, for example from two of three voters to one. The smaller quorum must not commit any application write.
    private bool _isDraining;

    /// <summary>Creates the state of a newly elected leader. <see cref="Start"/> announces it to the other members.</summary>
    public Leadership(
        RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, PendingCalls pendingCalls, ProgressTracker progress,
        PartitionTieBreak tieBreak, DepartureTracker departure, KnownMembers knownMembers, Term term)
    {
        _settings = settings;
        _step = step;
        _bonds = bonds;
        _log = log;
        _term = term;
        _electedAt = step.Now;
        _progress = progress;
        _departure = departure;
        _knownMembers = knownMembers;
        _replicator = new Replicator(settings, step, bonds, log, tieBreak, term);
        _feed = new CommitFeed(settings, step, bonds, log, _replicator, term);
        _calls = new QueuedCalls(settings, step, pendingCalls, _feed);
        _reads = new QueuedReads(step, log);
        Quiescence = new Quiescence(settings, step, bonds, log, progress, _replicator, _feed);
        Quiescence.ClearResponses();
    }

    /// <summary>Suspends heartbeats while the group is idle.</summary>
    public Quiescence Quiescence { get; }

    public ProgressTracker ProgressTracker => _progress;

    /// <summary>Moves votes and leadership toward the desired placement. Null in Available mode.</summary>
    public PlacementReview? PlacementReview { get; init; }

    public bool IsTransferring => _isTransferringLeadership;

    public bool HasSuccessor => _bonds.Any(_progress.CanBeSuccessor);

    /// <summary>The voter set, or null while it is changing, a member is leaving, or a migration has sealed the group.</summary>
    public VoterSet? SettledVoters => _log.Configs is { IsSealed: false, Current: { } voterSet } && voterSet.Count == _settings.GetTargetSize(voterSet)
        && IsConfigCommitted && _progress.IncludesLeader && !IsTransferOrReleasePending && _departure.Phase == DeparturePhase.None ? voterSet : null;

    /// <summary>
    /// Whether the state machine may still lack commands that an earlier leader has committed. This leader has them in its log, but learns
    /// only from its followers' responses that they are committed.
    /// </summary>
    public bool IsTakingOver => _log.Committed.Index < _takeoverIndex;

    public long AppendedBytes => _calls.AppendedBytes;

    public int QueuedCount => _calls.Count + _reads.Count;

    /// <summary>Whether a quorum has responded within the election timeout (check-quorum).</summary>
    public bool HasQuorum => _step.Now < _progress.StepDownDeadline;

    /// <summary>When <see cref="TryAdvance"/> must be called next. An active <see cref="Quiescence"/> has its own deadline instead.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            if (Quiescence.IsActive)
                return TimeSpan.MaxValue;
            var next = TimeMath.Min(TimeMath.Min(_replicator.NextHeartbeatAt, _feed.NextHeartbeatAt), _reads.Deadline);
            next = TimeMath.Min(next, _reads.GetBroadcastDeadline(_replicator.BroadcastRound));
            return next < _progress.StepDownDeadline ? next : _progress.StepDownDeadline;
        }
    }

    // A membership change may start only when the previous change and an entry of the current term are both committed. The second condition
    // ensures that no uncommitted change from an earlier leader can still take effect.
    private bool IsConfigCommitted => _log.Committed.Term == _term && _log.Configs.LastIndex <= _log.Committed.Index.Value;

    private bool IsTransferOrReleasePending => _isTransferringLeadership || _departure.IsAnyAwaitingRelease;

    private bool HasCommittedPastConfig => _log.Committed.Index.Value > _log.Configs.LastIndex;

    private bool IsMembershipStable => _settings.IsMajorityMode && !IsTransferOrReleasePending && HasCommittedPastConfig && _progress.AreAllVotersPresent;

    // While the voter set may change, any member may be needed for a quorum, so all members receive the uncommitted entries.
    private VoterSet? VotersWhileFeeding => IsMembershipStable && IsConfigCommitted && _progress.IncludesLeader ? _log.Configs.Current : null;

    /// <summary>Sends the first messages of the term.</summary>
    public void Start()
    {
        if (_progress.FirstEntry is { } firstEntry) // only in Majority mode
        {
            AppendConfigOrNoOpEntry(firstEntry);
            _takeoverIndex = _log.Last.Index;
            return;
        }

        _takeoverIndex = _log.Last.Index;

        // Nodes of the Rust implementation acknowledge entries but not heartbeats, so only an entry reveals how far their logs match.
        _replicator.ResendLastEntryToRustPeers();
        _replicator.BroadcastHeartbeat();
    }

    /// <summary>Queues a call, which is appended at the end of the step.</summary>
    /// <remarks>A local call has a <paramref name="token"/> that identifies it. A forwarded call has the bond <paramref name="from"/>.</remarks>
    public void Submit(
        object? token, BondView? from, ulong? requestId, ReadOnlySpan<ReadOnlyMemory<byte>> commands, SubmitMode mode) =>
        _calls.Add(token, from, requestId, _log.AddTimestamps(commands), mode);

    /// <summary>Answers a strong query (leader read) once the state is current. In Majority mode, that takes a ReadIndex round.</summary>
    public void Submit(QueuedRead read)
    {
        if (_progress.UsesReadIndex || IsTakingOver)
            _reads.Add(read);
        else
            _reads.Respond(read);
    }

    /// <summary>Appends the entry that activates a feature level (state machine version), if that is possible now.</summary>
    public void ActivateFeatureLevel(int level)
    {
        if (level <= _log.Configs.Level || _log.Configs.Current is not { } voterSet || !IsConfigCommitted)
            return;
        if (_isTransferringLeadership
            || !voterSet.Contains(_settings.Member) || FeatureLevelBlocker.Find(level, _settings, _bonds, _log.Configs, _knownMembers.Voters) is not null)
            return;
        Quiescence.End();
        var voters = new VoterSet(voterSet.Members, _settings.GetTargetSize(voterSet));
        var entry = new ConfigEntry(ConfigChangeKind.Activate, _settings.Member, voters) { Level = level, IsSealed = _log.Configs.IsSealed };
        AppendConfigOrNoOpEntry(entry.Encode());
    }

    /// <summary>
    /// Appends the entry that seals the group (makes it read-only) or unseals it, if that is possible now. Unsealing requires a request
    /// from this node and the agreement of all other voters.
    /// </summary>
    public void SetSealed(bool isSealed)
    {
        if (isSealed == _log.Configs.IsSealed || _log.Configs is not { Level: >= ConfigEntry.SealLevel, Current: { } current })
            return;
        var isGroupChanging = _isTransferringLeadership || !IsConfigCommitted || current.Count != current.TargetSize;
        if (isGroupChanging || _bonds.IsIncomplete || !current.Contains(_settings.Member))
            return;
        if (!isSealed && !UnsealCoordinator.HaveAllVotersAgreed(current, _settings.Member, _bonds, _step.Now))
            return;
        Quiescence.End();
        var entry = new ConfigEntry(ConfigChangeKind.Seal, _settings.Member, current) { IsSealed = isSealed, Level = _log.Configs.Level };
        AppendConfigOrNoOpEntry(entry.Encode());
    }

    /// <summary>Handles an AppendEntries response of this term.</summary>
    public void OnResponse(BondView bond, in AppendEntriesResponse response)
    {
        Quiescence.OnResponse(bond, response);

        // Vote tells whether the follower accepted the entries. Round echoes the number of the leader's message, which confirms reads.
        var index = Math.Min(response.LastIndex.Value, _log.Last.Index.Value);
        _progress.OnResponse(bond, response.Vote, index, Math.Min(response.Tail.Round ?? 0, _replicator.Round));
    }

    /// <summary>
    /// Records that a large message is still being transferred. Extends the read deadlines, because the ReadIndex messages are queued
    /// behind it.
    /// </summary>
    public void OnLargeMessageProgress(BondView bond, TimeSpan until)
    {
        _progress.OnActivity(bond);
        _reads.DeadlineExtension.Extend(until);
    }

    public void OnBondUp(BondView bond)
    {
        _progress.OnBondUp(bond, _log.KnownCommit.Index.Value);
        _replicator.SendHeartbeatTo(bond);
    }

    public void OnBondDown(BondView bond)
    {
        _progress.OnBondDown(bond);
        _reads.DropForwardedBy(bond);
        _feed.OnBondDown(bond);
    }

    /// <summary>Handles a member's request to resume its heartbeats.</summary>
    public void OnWake(BondView bond) => _feed.Wake(bond);

    public void Resend(BondView to, LogCursor cursor) => _replicator.Resend(to, cursor);

    /// <summary>Runs the timers that are due. Returns false if the leader must step down because no quorum responds.</summary>
    public bool TryAdvance()
    {
        if (Quiescence.IsActive && _step.Now < Quiescence.Deadline)
            return true;
        Quiescence.End();
        if (_step.Now >= _progress.StepDownDeadline)
            return false;
        _reads.FailExpired();
        if (_step.Now >= _transferDeadline)
            CancelTransfer();

        // A member that is connected but stuck would delay the takeover indefinitely, so it is treated like one whose bond has closed.
        if (IsTakingOver && _step.Now >= _electedAt + _settings.ElectionTimeout)
            _progress.ExcludeMinorityBehind(_takeoverIndex.Value);
        if (_step.Now < _replicator.NextHeartbeatAt)
            return true;
        var isBusy = QueuedCount > 0 || IsTransferOrReleasePending;
        if (isBusy || !Quiescence.TryBegin())
            _replicator.BroadcastHeartbeat();
        SampleCommitIndex();
        return true;
    }

    /// <summary>
    /// Appends queued calls, advances the commit index and answers reads at the end of a step. Returns false if the leader must step down
    /// because it is no longer a voter.
    /// </summary>
    /// <param name="hasMoreCommands">Whether more commands are already waiting for the next step.</param>
    public bool TryFlush(bool hasMoreCommands)
    {
        AdvanceCommit();
        if (!TryChangeConfig())
            return false;

        // Nothing waits for the baseline level. A membership change, a seal or a voter of an unknown level postpones it to a later step.
        if (_log.Configs.Level < _settings.BaselineLevel && SettledVoters is not null)
            ActivateFeatureLevel(_settings.BaselineLevel);

        if (_feed.HasMembers && !Quiescence.IsActive && VotersWhileFeeding is null)
            _feed.Stop();

        // 1. A new read waits until a quorum confirms this leader by answering its next message (a ReadIndex round). To save messages, ask
        // only the fastest quorum: the voters that answered earlier rounds first. If those are not known, ask all members.
        var readRound = _replicator.Round + 1;
        var needsReadRound = _log.KnownCommit.Term == _term && _reads.AssignRound(readRound, _progress);
        if (needsReadRound && !_progress.HasFastestQuorum)
            _replicator.RequestHeartbeat();

        // 2. Append the queued calls, or reject them if too few voters remain or the group is read-only for a migration.
        if (_log.Configs.IsBelowMajority)
            _calls.RejectWrites();
        if (_log.Configs.IsSealed)
            _calls.RejectWrites(OfflineReason.MigrationPending);
        // While no read or membership change needs their responses, followers may omit responses that report nothing new.
        var hasNewsToSend = _calls.Count > 0 || _replicator.HasUnannouncedCommit;
        _replicator.IsOnlyReplicating = hasNewsToSend && _reads.Count == 0 && IsMembershipStable;
        if (!_isTransferringLeadership && !_isDraining && _progress.AcceptsCommands)
            _calls.Append(_log, _replicator, _term);
        AdvanceCommit();

        // 3. Announce the commit index, unless the next commands will carry it.
        AnnounceSuccessor();
        if (_replicator.IsHeartbeatRequested || (!hasMoreCommands && _replicator.HasUnannouncedCommit))
            _replicator.BroadcastHeartbeat();
        _replicator.IsOnlyReplicating = false;

        // 4. Start the read round if no broadcast has done so, and answer confirmed reads. Ask all members if the fastest quorum is late.
        if (needsReadRound && _replicator.BroadcastRound < readRound)
            _replicator.ProbeFastestQuorum();
        _reads.Respond(_progress);
        if (_step.Now >= _reads.GetBroadcastDeadline(_replicator.BroadcastRound))
            _replicator.BroadcastHeartbeat();
        ReleaseLeavingMembers();
        AdvanceFeed();
        return true;
    }

    /// <summary>Stops appending, and transfers leadership once a member has the whole log. Returns false if no member could take over.</summary>
    /// <param name="preferredSuccessor">The member to wait for as long as it is eligible, or null for the first member.</param>
    /// <param name="deadline">When the leader cancels the transfer, or null if the caller does.</param>
    public bool BeginTransfer(PeerId? preferredSuccessor, TimeSpan? deadline)
    {
        (_preferredSuccessor, _transferDeadline) = (preferredSuccessor, deadline);
        _isTransferringLeadership |= HasSuccessor;
        return _isTransferringLeadership;
    }

    /// <summary>
    /// Cancels the transfer and resumes appending. If the successor still starts an election, it is treated like any other candidate.
    /// </summary>
    public void CancelTransfer() => (_isTransferringLeadership, _successor, _transferDeadline) = (false, null, null);

    /// <summary>Fails the queued calls and queries when leadership ends, or redirects them to the successor after a transfer.</summary>
    public void StepDown()
    {
        _feed.OnSteppingDown();
        if (_isTransferringLeadership)
        {
            _calls.RedirectAll();
            _reads.RedirectAll();
            return;
        }

        _calls.FailAll();
        _reads.Fail();
    }

    private void AdvanceCommit()
    {
        var quorumIndex = LimitToDisks(_progress.GetQuorumIndex(_log.DurableIndex.Value));
        if (quorumIndex <= _log.Committed.Index.Value || _log.Store.TermAt(new LogIndex(quorumIndex)) != _term)
        {
            // In Available mode, entries from earlier terms can also be committed once every member that counts toward the quorum has them.
            // In Majority mode, MinMatchIndex is 0, which commits nothing.
            quorumIndex = _progress.MinMatchIndex;
        }

        _feed.OnCommitting(new LogIndex(quorumIndex));
        _log.CommitUpTo(quorumIndex, _progress, mayDefer: true);
        if (_reads.Count > 0 && !_progress.UsesReadIndex && !IsTakingOver)
            _reads.RespondToAll();
    }

    // Voters without disks may be a quorum. A command then also waits for a disk, unlike the entries that elect a leader or change the voters.
    private ulong LimitToDisks(ulong quorumIndex)
    {
        var index = Math.Max(_log.KnownCommit.Index.Value, _settings.IsDurable ? _log.DurableIndex.Value : 0);
        if (index < quorumIndex)
            index = Math.Max(index, _progress.GetDiskIndex());
        while (index < quorumIndex && _log.Store.TryGet(new LogIndex(index + 1), out var entry) && entry.Bytes.Span is not [(byte)EntryKind.Command, ..])
            index++;
        return Math.Min(index, quorumIndex);
    }

    private void AdvanceFeed()
    {
        if (Quiescence.IsActive)
            return;
        _feed.SendHeartbeatIfDue();
        if (_settings.FeedsNonVoters && !_replicator.HasUnannouncedCommit && VotersWhileFeeding is { } voters)
            _feed.AddNonVoters(voters);

        // A busy leader sends no heartbeats, and a fed standby never has the current commit index. It can only reach an earlier sample.
        if (_feed.HasMembers && _step.Now >= _nextCommitSampleAt)
            SampleCommitIndex();
    }

    private void SampleCommitIndex()
    {
        _progress.OnHeartbeat(_log.KnownCommit.Index.Value);
        _nextCommitSampleAt = _step.Now + _settings.HeartbeatInterval;
    }

    /// <summary>
    /// In Majority mode, appends the next membership change if one is due. Returns false if this node is not in the voter set.
    /// </summary>
    private bool TryChangeConfig()
    {
        var commitIndex = _log.KnownCommit.Index.Value;
        _isDraining = false;
        if (_progress.TryRecordLeavingVoters(commitIndex))
            _replicator.RequestHeartbeat();
        if (_log.Configs.Current is null || !IsConfigCommitted)
            return true;
        if (!_progress.IncludesLeader)
        {
            // A departing or displaced leader stays until it has named a successor, so that the followers need not wait for an election timeout.
            if (_departure.Phase != DeparturePhase.None || _transferDeadline is not null || TryYieldToDurableVoter())
                return true;
            _replicator.BroadcastHeartbeat();
            return false;
        }

        if (!_isTransferringLeadership && _progress.GetNextConfigChange(commitIndex) is { } change)
        {
            Quiescence.End();
            _isDraining = change.IsBelowMajority() && _log.Committed != _log.Last;
            if (!_isDraining)
                AppendConfigOrNoOpEntry((change with { Level = _log.Configs.Level, IsSealed = _log.Configs.IsSealed }).Encode());
        }

        return true;
    }

    // A leader without a disk can lose its place in the voter set to a member with a disk. It then transfers leadership as a departing leader
    // does. No shutdown timeout limits that transfer, so it is limited to one election timeout here.
    private bool TryYieldToDurableVoter()
    {
        if (_settings.IsDurable || !_departure.Selection.UsesDisks)
            return false;
        _removedFromVoterSetAt ??= _step.Now;
        return _step.Now < _removedFromVoterSetAt.Value + _settings.ElectionTimeout && BeginTransfer(preferredSuccessor: null, deadline: null);
    }

    // Tells departing members that they may stop. The successor is excluded, because as the next leader it decides when it can leave.
    private void ReleaseLeavingMembers()
    {
        if (!_departure.IsAnyAwaitingRelease)
            return;
        foreach (var member in _departure.MembersAwaitingRelease)
        {
            if (member != _successor && _progress.MayRelease(member, IsConfigCommitted))
                _departure.Release(member);
        }
    }

    private void AppendConfigOrNoOpEntry(ReadOnlyMemory<byte> bytes)
    {
        _feed.Stop();
        var previous = _log.Last;
        var entry = new LogEntry(_term, bytes);
        if (!_log.TryAppend(entry))
            throw new InvalidOperationException("The leader's membership change does not match the current voter set.");
        _replicator.Send(previous, [entry]);
    }

    // The named successor campaigns immediately instead of waiting for an election timeout (docs/protocol/groups.md#leadership-transfer).
    private void AnnounceSuccessor()
    {
        if (!_isTransferringLeadership || _successor is not null || _log.Committed.Index != _log.Last.Index)
            return;

        // Prefer a member that is staying. Choose a departing member only if no staying member is eligible.
        // Leadership transfer is a .NET protocol extension, so a Rust member is never eligible.
        var isStayingMemberEligible = _bonds.Any(bond => bond is { SupportsExtensions: true, Departure: DeparturePhase.None }
            && _progress.CanBeSuccessor(bond) && _progress.GetMatchIndex(bond) is not null);
        var requiredDeparturePhase = isStayingMemberEligible ? DeparturePhase.None : DeparturePhase.Announced;
        var preferred = _preferredSuccessor is { } peer && _bonds.Find(peer) is { Departure: DeparturePhase.None } candidate
            && _progress.CanBeSuccessor(candidate) ? candidate : null;
        foreach (var bond in _bonds)
        {
            if (preferred is not null && bond != preferred)
                continue;
            if (bond.Departure != requiredDeparturePhase || !_progress.CanBeSuccessor(bond))
                continue;
            if (!bond.SupportsExtensions || _progress.GetMatchIndex(bond) is not { } matchIndex || matchIndex < _log.Last.Index.Value)
                continue;

            // The successor is named only once. If it declines, an ordinary election follows. The heartbeat is broadcast, because all
            // followers need the final commit index to complete their pending calls before the leader steps down.
            _successor = bond.Member;
            _replicator.BroadcastHeartbeat(bond.Peer);
            return;
        }
    }
}
