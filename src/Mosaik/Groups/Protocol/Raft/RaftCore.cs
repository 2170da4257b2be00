using Mosaik.Groups.Protocol.Raft.Available;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Placing;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Rust;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Implements Raft for one group without performing I/O. The caller passes in events and the current time, and receives
/// <see cref="RaftEffects"/> to execute.
/// </summary>
/// <remarks>
/// <para>This variant of Raft runs over bonds, which are reliable, ordered connections between members. The leader broadcasts each entry
/// once, and a follower with missing or conflicting entries repairs its own log (<see cref="CatchUp"/>).</para>
/// <para><see cref="QuorumPolicy"/> defines the quorum for each safety mode. In Available mode, a quorum is a majority of the connected
/// members, so an isolated node elects itself. Randomized term numbers and a bootstrap id (the lineage) reveal conflicting logs after a
/// partition, and the losing side rolls back and notifies the application. Majority mode has a fixed voter set, check-quorum, leader
/// stickiness, ReadIndex reads, and single-server membership changes that replace lost voters. Both modes use pre-vote.</para>
/// <para>The state of a role exists only while the role lasts: <see cref="Leadership"/>, <see cref="Election"/> or <see cref="AcceptedLeader"/>.
/// <see cref="RaftLog"/> holds the entries and the state machine. The core dispatches messages and switches roles.</para>
/// <para>The group's event loop (the driver) owns the core, and must do the following in each step (iteration). Safety depends on this order:</para>
/// <list type="number">
/// <item><b>Step.</b> After one initial <see cref="Start(TimeSpan, RaftEffects)"/>, pass inputs one at a time, with times that never
/// decrease. Then call <see cref="Flush"/> once. It appends and broadcasts the submitted commands, sends one cumulative response to the
/// leader, and announces commits. All calls of a step fill the same <see cref="RaftEffects"/>.</item>
/// <item><b>Persist.</b> Pass <see cref="RaftEffects.Write"/> to the journal, if the member has a disk. With
/// <see cref="RaftSettings.IsDurable"/>, hold back all other effects until the term and vote are durable. Entries may follow later,
/// because the core acknowledges them only after <see cref="OnDurable"/>.</item>
/// <item><b>Send.</b> Send the frames in order on each bond, and then close the listed bonds. A frame may be lost only together with all
/// later frames on its bond, unless <see cref="FrameKinds.MayBeDropped"/> allows it.</item>
/// <item><b>Publish.</b> The core has already applied the entries up to <see cref="Committed"/>. Report rollbacks first, then the status, and then complete
/// the calls and queries.</item>
/// <item><b>Continue.</b> Return the effects to their pool, terminate the group if they require it, and call <see cref="Advance"/> no
/// later than <see cref="NextDeadline"/>. While <see cref="HasBacklog"/> is true, start the next step immediately.</item>
/// </list>
/// <para>The core does not open bonds, validate tickets or decode commands. An exception from the state machine or the log store
/// propagates and leaves the core unusable.</para>
/// </remarks>
internal sealed partial class RaftCore
{
    private readonly RaftSettings _settings;
    private readonly RandomSource _random;
    private readonly ISyncScheme _syncScheme;
    private readonly SyncProvider _syncProvider;
    private readonly RustBatchLimit _rustBatchLimit; // limits catch-up requests to Rust peers, which lack the .NET protocol extensions
    private readonly BondTable _bonds = new();
    private readonly StepContext _step; // the time and the effects of the current input, set by BeginInput
    private readonly PendingCalls _pendingCalls;
    private readonly BootstrapHistory _bootstrapHistory;
    private readonly RaftLog _log;
    private readonly QuorumPolicy _quorum;
    private readonly ElectionTimer _electionTimer;
    private readonly EarlyElection _earlyElection; // skips the bootstrap delay once all expected members are connected
    private readonly PartitionTieBreak _partitionTieBreak; // in Available mode, chooses whose log wins when a partition heals
    private readonly StaleCopyDetector _staleCopyDetector; // detects a start from an outdated copy of the data directory
    private readonly RestartBarrier _restartBarrier; // in Available mode, makes a restarted member wait for its last known peers
    private readonly KnownMembers _knownMembers; // remembers the names of disconnected members, and whether they have a disk
    private readonly DepartureTracker _departure; // tracks which members are leaving gracefully, including this node
    private readonly CarriedCalls _callsAcrossLeaderTransfer;
    private readonly LatencySurvey _latencySurvey;
    private readonly CutLinkDetector _cutLinks;

    private Term _term;
    private GroupMember? _votedFor;
    private bool _isAuthorized = true;
    private bool _isFenced; // set during a split-brain conflict: this node follows no leader and does not campaign

    // The state of the current role. At most one of these fields is set.
    private Leadership? _leadership;
    private Election? _election;
    private AcceptedLeader? _acceptedLeader;

    // The leader that this node follows, or followed last.
    private AcceptedLeader? _lastAcceptedLeader;

    /// <summary>Creates a core that has not started.</summary>
    /// <param name="settings">Validated settings.</param>
    /// <param name="log">The log store. A start without a persisted term and vote clears it, because its entries are unsafe without them.</param>
    /// <param name="machine">The state machine, in its initial state.</param>
    /// <param name="random">The source of randomness for timeouts, term numbers and request ids.</param>
    /// <param name="sync">How lagging members catch up; null means log replay.</param>
    public RaftCore(RaftSettings settings, ILogStore log, IRaftMachine machine, RandomSource random, ISyncScheme? sync = null)
    {
        _settings = settings;
        _random = random;
        _syncScheme = sync ?? LogReplayScheme.Instance;
        _step = new StepContext(_bonds);
        _bootstrapHistory = new BootstrapHistory(_bonds, hasSingleBootstrap: settings.IsMajorityMode);
        _pendingCalls = new PendingCalls(random, machine, settings.IsMajorityMode);
        _rustBatchLimit = new RustBatchLimit(settings.MaxReplayResponseBytes);
        _log = new RaftLog(settings, log, machine, _pendingCalls, _bootstrapHistory, _step, _syncScheme.RetainsFullLog, OnCommitted);
        _staleCopyDetector = new StaleCopyDetector(settings, _step, _bonds, _log);
        _restartBarrier = new RestartBarrier(settings, _step, _bonds);
        _knownMembers = new KnownMembers(settings, _step, _bonds, _log.Configs, _staleCopyDetector);
        _departure = new DepartureTracker(settings, _step, _bonds, _log.Configs, _knownMembers);
        _callsAcrossLeaderTransfer = new CarriedCalls(settings, _step, _pendingCalls);
        _latencySurvey = new LatencySurvey(settings, _step, _bonds, _log.Configs, machine);
        _cutLinks = new CutLinkDetector(settings, _step, _bonds, _latencySurvey);
        _quorum = settings.IsMajorityMode
            ? new MajorityQuorumPolicy(settings, _step, _bonds, _log.Configs, machine, _departure)
            : new AvailableQuorumPolicy(settings, _bonds, machine, random, _restartBarrier);
        _electionTimer = new ElectionTimer(settings, _step, _bonds, machine, _quorum, random);
        _earlyElection = new EarlyElection(settings, _step, _bonds, machine, _quorum);
        _syncProvider = _syncScheme.CreateProvider(this);
        _partitionTieBreak = new PartitionTieBreak(settings, _step, _bonds, _log, _bootstrapHistory, _syncProvider);
        _relay = new(settings, _step);
        _verifier = new(this, _step, _log, machine);
        Mesh = new(settings, _step, _bonds, _log.Configs);
    }

    public RaftRole Role => (_leadership, _election) switch
    {
        (not null, _) => RaftRole.Leader,
        (_, not null) => RaftRole.Candidate,
        _ => RaftRole.Follower,
    };

    /// <summary>
    /// Whether this node is eligible for the voter set, unlike a learner. It need not be in that set. Always true in Available mode.
    /// </summary>
    public bool CanVote => _quorum.IsVoter;

    public Term Term => _term;

    /// <summary>The known leader: this node, or the accepted sender of AppendEntries.</summary>
    public PeerId? Leader => _leadership is not null ? _settings.LocalId : _acceptedLeader?.LeaderId;

    /// <summary>The leader that this node follows, or the witness that stands in for it; null unless this node is a follower.</summary>
    public GroupMember? FollowedLeader => _acceptedLeader?.Member;

    /// <summary>Whether <see cref="IsInSync"/> is true and the voter set has not shrunk below a majority of its target size.</summary>
    public bool IsOnline => IsInSync && !HasTooFewVotersForWrites;

    /// <summary>Whether this node is the leader, or is a follower whose log is known to match the leader's log.</summary>
    public bool IsInSync => (_leadership is not null || _acceptedLeader is { IsLogVerified: true }) && _isAuthorized && State == RaftState.Running;

    /// <summary>The last committed and applied entry.</summary>
    public LogCursor Committed => _log.Committed;

    public LogCursor LogPosition => _log.Last;

    public RaftState State => _log.State;

    /// <summary>The last entry in common with the leader, if the state machine could not be rolled back to it.</summary>
    public LogCursor? DivergedAt => _log.DivergedAt;

    /// <summary>The values published to the application.</summary>
    public RaftStatus Status => new()
    {
        State = State,
        Term = _term,
        Leader = HasTooFewVotersForWrites ? null : Leader,
        IsLeader = _leadership is not null && !HasTooFewVotersForWrites,
        IsTakingOver = _leadership is { IsTakingOver: true },
        IsOnline = IsOnline,
        IsAuthorized = _isAuthorized,
        IsVoterSetComplete = IsVoterSetComplete,
        IsSettled = IsOnline && _quorum.IsSettled && (_settings.IsMajorityMode ? Committed.Term == _term : _leadership is not { IsTakingOver: true }),
        CanVote = CanVote,
        IsVoter = IsCommittedVoter,
        Voters = Voters,
        VoterRecords = VoterRecords,
        TargetVoterCount = _settings.GetTargetSize(_log.Configs.Committed),
        Departure = Departure,
        HoldsQuorum = _departure.HoldsQuorum,
        IsLastOfQuorum = _departure.IsLastOfQuorum,
        AreAllVotersDurable = AreAllVotersDurable,
        QuorumStatus = _quorum.QuorumStatus,
        HasPeerWithLog = _log.Last.Index.IsZero && _bonds.AnyHasLog,
        VotingMemberCount = VotingMemberCount,
        ActiveLevel = _log.ActiveLevel,
        IsSealed = IsSealed && _log.Configs.FindLastCommitted(Committed.Index.Value) is { Entry.IsSealed: true },
        Committed = Committed,
        LastLogEntry = _log.Last,
        DivergedAt = DivergedAt,
        Verdict = _verifier.Verdict,
        CutLink = LacksLeader ? _cutLinks.Current : _acceptedLeader?.CutLink,
    };

    /// <summary>The id of the bootstrap that wrote the entries of term 1; null if there are none, or the id is unknown.</summary>
    public UniqueId? BootstrapLineage => _bootstrapHistory.Lineage;

    public bool IsCatchingUp => CatchUp is not null;

    public CatchUp? CatchUp => _acceptedLeader?.CatchUp ?? LeaderlessCatchUp;

    public GroupMember? VotedFor => _votedFor;

    /// <summary>When the election timer fires; <see cref="TimeSpan.MaxValue"/> on a leader.</summary>
    public TimeSpan ElectionDeadline => _electionTimer.Deadline;

    /// <summary>The number of calls and queries that have not completed.</summary>
    public int PendingCount => _pendingCalls.Count + (_leadership?.QueuedCount ?? 0);

    /// <summary>On a leader, the number of members from which quorums are formed (in Majority mode, the voter set). Otherwise 0.</summary>
    public int VotingMemberCount => _leadership?.ProgressTracker.Count ?? 0;

    /// <summary>In Majority mode, the number of members whose progress the leader tracks, including those outside the voter set.</summary>
    public int TrackedCount => _leadership?.ProgressTracker.TrackedCount ?? 0;

    /// <summary>In Majority mode, the last committed voter set, in ascending order; empty until the bootstrap entry is committed.</summary>
    public IReadOnlyList<GroupMember> Voters => _log.Configs.Committed?.BoxedMembers ?? [];

    /// <summary>In Majority mode, the current voter set, committed or not; empty before the bootstrap entry.</summary>
    public IReadOnlyList<GroupMember> CurrentVoters => _log.Configs.Current?.BoxedMembers ?? [];

    /// <summary>Whether this node is in the last committed voter set; always true in Available mode.</summary>
    public bool IsCommittedVoter => _quorum.IsCommittedVoter;

    /// <summary>
    /// Whether this node is online and, in Majority mode, the committed voter set has its target size and all voters are present.
    /// </summary>
    public bool IsVoterSetComplete => IsOnline && _quorum.IsVoterSetComplete;

    /// <summary>The time by which the driver must call <see cref="Advance"/>; <see cref="TimeSpan.MaxValue"/> means never.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            if (State == RaftState.Terminated)
                return TimeSpan.MaxValue;
            var next = _leadership?.NextDeadline ?? _electionTimer.Deadline;
            // An idle (quiescent) group pauses its heartbeats and election timers.
            next = IsQuiescent || IsElectionTimerPaused ? TimeSpan.MaxValue : Min(next, _earlyElection.Deadline);
            next = Min(next, _pendingCalls.NextDeadline);
            next = Min(next, Min(_callsAcrossLeaderTransfer.Deadline, _departure.Deadline));
            next = Min(next, Min(CatchUp?.NextDeadline ?? TimeSpan.MaxValue, _relay.NextDeadline));
            next = Min(next, _staleCopyDetector.GetNextDeadline(_term));
            next = Min(next, Min(Mesh.NextDeadline, RequiredLevelDeadline));
            return Min(next, Min(_syncProvider.NextDeadline, _verifier.NextDeadline));
        }
    }

    /// <summary>Starts a member without a disk, with an empty log.</summary>
    public void Start(TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _log.Start();
        _verifier.Start();
        _electionTimer.Start();
        EndInput();
    }

    /// <summary>
    /// Promotes this learner to a voter in Majority mode. It keeps its log, and has never voted before. Peers learn the new role when they
    /// reconnect.
    /// </summary>
    public void BecomeVoter() => _quorum.BecomeVoter();

    /// <summary>Reports whether this node's own tickets (credentials) are valid. They are initially assumed to be valid.</summary>
    public void SetAuthorized(bool isAuthorized, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        if (isAuthorized && !_isAuthorized && _term.IsZero)
            _electionTimer.Restart();   // give peers time to connect, because they rejected this node until now
        _isAuthorized = isAuthorized;
        if (!isAuthorized && Role != RaftRole.Follower)
            BecomeFollower(_term);
        EndInput();
    }

    /// <summary>
    /// Reports a new bond, which replaces any existing bond with the same peer. Frames address the bond by <paramref name="number"/>, which
    /// must exceed all earlier numbers. <paramref name="supportsExtensions"/> is true if both nodes support the .NET protocol extensions.
    /// The peer has announced its role, its <paramref name="traits"/> and its <paramref name="profile"/> (settings such as its zone).
    /// </summary>
    public void OnBondUp(
        long number, GroupMember member, bool supportsExtensions, bool isVoter, TimeSpan now, RaftEffects effects, BondTraits traits = BondTraits.None,
        MemberProfile profile = default, TimeSpan? roundTrip = null)
    {
        BeginInput(now, effects);
        if (State != RaftState.Terminated && member.PeerId != _settings.LocalId)
            AddBond(new BondView(number, member, supportsExtensions, isVoter, traits) { EstablishedAt = now, Profile = profile, InitialRoundTrip = roundTrip });
        EndInput();
    }

    /// <summary>
    /// Reports that a bond has closed. <paramref name="hasDeparted"/> is true if the peer sent a leave notification.
    /// <paramref name="lastContactAt"/> is when the peer's last bytes arrived; null means now. <paramref name="hasExited"/> is true if the
    /// node's failure detector considers the peer's process to have exited.
    /// </summary>
    public void OnBondDown(PeerId peer, bool hasDeparted, TimeSpan now, RaftEffects effects, TimeSpan? lastContactAt = null, bool hasExited = false)
    {
        BeginInput(now, effects);
        _bonds.Find(peer)?.LastReceivedAt = lastContactAt;
        _bonds.Find(peer)?.HasExited = hasExited;
        if (State != RaftState.Terminated)
            RemoveBond(peer, hasDeparted);
        EndInput();
    }

    /// <summary>Reports that part of a message has arrived on a bond. A large response in transit shows that the peer is alive.</summary>
    public void OnBytesReceived(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        OnCatchUpActivity(peer);
        EndInput();
    }

    /// <summary>
    /// Handles a Raft message, which starts with its kind byte. If <see cref="RaftWire.IsRetained"/> is true, the core keeps slices of
    /// <paramref name="message"/>, and the caller must not reuse its buffer. <paramref name="historyId"/> is the sender's history.
    /// </summary>
    public void Receive(PeerId peer, ReadOnlyMemory<byte> message, TimeSpan now, RaftEffects effects, UniqueId historyId = default)
    {
        BeginInput(now, effects);
        var bond = _bonds.Find(peer);
        bond?.HistoryId = historyId;
        if (State != RaftState.Terminated && bond is not null && !TryHandle(bond, message))
            _step.Effects.BondsToClose.Add((bond.Number, CloseCode.ProtocolViolation));
        EndInput();
    }

    /// <summary>Runs the timers that are due (the tick).</summary>
    public void Advance(TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        if (State != RaftState.Terminated)
            RunTimers();
        EndInput();
    }

    /// <summary>
    /// Ends a step: appends, broadcasts and responds for all inputs since the previous flush. Set <paramref name="hasMoreCommands"/> if
    /// more commands are about to be submitted. Their entries then carry the commit index, which saves a heartbeat.
    /// </summary>
    public void Flush(TimeSpan now, RaftEffects effects, bool hasMoreCommands = false)
    {
        BeginInput(now, effects);
        if (State != RaftState.Terminated)
        {
            _log.ContinueBacklog();
            UpdateMesh(); // before the leader's work, because a leader postpones membership changes while it lacks bonds

            // TryFlush fails if the leader is no longer a voter.
            if (_leadership is { } leadership && !leadership.TryFlush(hasMoreCommands))
                StepDownAsNonVoter();
            TransferAfterOwnRemoval();
            FlushResponse();
            UpdateTransfer();
            AdvanceTransferAndDeparture();
            _latencySurvey.Flushes.Update(_log.Last.Index, _log.DurableIndex, now);
            _cutLinks.Update(LacksLeader);
            UpdateRequiredLevelWait(now);
        }

        CheckSafety();
        IssueWriteRequest();
        EndInput();
    }

    private void RunTimers()
    {
        EndFollowerQuiescenceIfDue();
        if (_leadership is { } leadership)
        {
            if (!leadership.TryAdvance())
                BecomeFollower(_term); // no quorum responds
        }
        else if (!IsElectionTimerPaused && !IsQuiescent && _step.Now >= _electionTimer.Deadline)
        {
            OnElectionTimeout();
        }

        if (_earlyElection.TryFire())
            StartEarlyElection();
        if (HasBacklog) // the leader applies the same commands before it answers
            _pendingCalls.ExtendQueriesBehind(Committed.Index, _step.Now + _settings.QueryTimeout);
        _pendingCalls.FailExpired(_step.Now, _step.Effects);
        _staleCopyDetector.Advance(_term);
        _syncProvider.Advance(_step.Now);
        CatchUp?.Advance(_step.Now);
        _verifier.Advance();
        if (_step.Now >= _relay.NextDeadline)
            _relay.Advance(RelayedLeader is { } relayedLeader ? CreateStandIn(relayedLeader) : null);
    }

    /// <summary>Handles a message. This method and all message handlers return false only on a protocol violation.</summary>
    private bool TryHandle(BondView bond, ReadOnlyMemory<byte> message)
    {
        if (message.IsEmpty)
            return false;
        var kind = (RaftMessageKind)message.Span[0];
        EndLeaderQuiescence(kind);
        bond.IsFailedLeader = false; // any message shows that the peer is alive
        bond.IsPortClosed = false;
        return kind switch
        {
            RaftMessageKind.AppendEntries =>
                AppendEntries.TryRead(message, bond.SupportsExtensions, out var entries, _syncScheme.RetainsMessages) && TryHandle(bond, entries, message.Span),
            RaftMessageKind.AppendEntriesResponse =>
                AppendEntriesResponse.TryRead(message.Span, bond.SupportsExtensions, out var response)
                && OnAppendEntriesResponse(bond, response),
            RaftMessageKind.RequestVote =>
                RequestVote.TryRead(message.Span, bond.SupportsExtensions, out var request) && OnRequestVote(bond, request),
            RaftMessageKind.RequestVoteResponse =>
                RequestVoteResponse.TryRead(message.Span, bond.SupportsExtensions, out var vote)
                && OnRequestVoteResponse(bond, vote),
            RaftMessageKind.Forward =>
                ForwardMessage.Read(message, bond.SupportsExtensions) is { } forward && TryHandle(bond, forward, message.Span),
            RaftMessageKind.StateSync => OnStateSync(bond, message),
            RaftMessageKind.ActivateLevel => OnActivateLevel(bond, message.Span), // switches to a newer version of the state machine's behavior
            RaftMessageKind.Seal => OnSealRequest(bond, message.Span), // a sealed group is read-only for a migration
            RaftMessageKind.DurableWatermark => _staleCopyDetector.TryReceive(bond, message.Span, _term),
            RaftMessageKind.Wake => OnWake(bond),
            RaftMessageKind.Leaving => _departure.TryReceive(bond, message.Span),
            RaftMessageKind.Verify => _verifier.TryReceive(bond, message.Span),
            RaftMessageKind.LatencyProbe => OnLatencyProbe(bond, message.Span),
            RaftMessageKind.LatencyReport => OnLatencyReport(bond, message.Span),
            RaftMessageKind.MemberList => Mesh.TryReceiveList(bond, message.Span[1..]),
            RaftMessageKind.Spare => Mesh.TryReceiveSpare(bond, message.Span[1..]),
            RaftMessageKind.Retain => OnRetain(bond, message.Span[1..]),
            RaftMessageKind.PreVote or RaftMessageKind.PreVoteGranted => TryHandlePreVote(bond, kind, message.Span),
            _ => false,
        };
    }

    private bool OnAppendEntriesResponse(BondView bond, in AppendEntriesResponse response)
    {
        if (response.Term > _term)
            BecomeFollower(response.Term);
        else if (response.Term == _term)
            OnCurrentTermResponse(bond, response);
        return true;
    }

    private void AddBond(BondView bond)
    {
        RemoveBond(bond.Peer, hasDeparted: false);
        _leadership?.Quiescence.End();
        _bonds.Add(bond);
        if (!bond.SupportsExtensions)
        {
            var verifiedLeader = _acceptedLeader is { IsLogVerified: true } leader ? _bonds.Find(leader.Member.PeerId) : null;
            _bootstrapHistory.OnRustPeerJoined(verifiedLeader);
        }

        RecordAcknowledgements();
        _staleCopyDetector.OnBondUp(bond, _term);
        _departure.SendPhase(bond);
        _earlyElection.OnBondsChanged();
        _restartBarrier.OnBondsChanged();
        _knownMembers.OnBondUp(bond);
        _quorum.OnBondUp(bond);
        _leadership?.OnBondUp(bond);
        _syncProvider.OnBondUp(bond);
        CatchUp?.OnBondUp(bond);
        _verifier.OnMembersChanged();
    }

    private void RemoveBond(PeerId peer, bool hasDeparted)
    {
        if (_bonds.Remove(peer) is not { } bond)
            return;
        bond.HasDeparted = hasDeparted;
        RecordAcknowledgements();
        _earlyElection.OnBondsChanged();
        _restartBarrier.OnBondsChanged();
        _knownMembers.OnBondDown(bond);
        _quorum.OnBondDown(bond.Member, hasDeparted);
        _leadership?.Quiescence.End();
        _syncProvider.OnBondDown(bond); // must run before the leader discards the peer's match index
        _leadership?.OnBondDown(bond);
        _rustBatchLimit.OnBondDown(peer);
        _relay.OnBondDown(bond);
        if (_acceptedLeader is { } leader && leader.Member.PeerId == peer)
            OnLeaderDisconnected(leader, bond);
        CatchUp?.OnBondDown(bond);
        _verifier.OnBondDown(peer);
    }

    private void OnCommitted()
    {
        _restartBarrier.OnCommitted();
        RecordEntriesSurvivingTransfer();
        _syncProvider.OnCommitted(_log.Committed);
        _log.Prune(_syncProvider.MaxPrunableIndex); // keeps the entries that lagging members need to catch up
    }
}
