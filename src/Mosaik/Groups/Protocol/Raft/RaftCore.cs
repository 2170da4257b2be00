using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Consensus of one group as a pure state machine: events and the time go in, <see cref="RaftEffects"/> come out.
/// </summary>
/// <remarks>
/// <para>A variant of Raft over reliable ordered bonds: leaders broadcast and never
/// retransmit, a follower with a gap or another history repairs itself from the leader's log
/// (<see cref="ISyncCatchUp"/>). Profile Available: the electorate is whoever is bonded, a lone node leads itself;
/// histories that meet are told apart by striped terms and by lineage, the greater cursor wins, the others rewind and
/// say so. Profile Majority(n): a roster of n processes founded together, fixed quorums, check-quorum, stickiness,
/// reads confirmed by a round, lost voters replaced one by one through the log. Who counts is asked of the
/// <see cref="QuorumPolicy"/>.</para>
/// <para>What a role needs exists only while it lasts: <see cref="Leadership"/>, <see cref="Election"/>, <see cref="AcceptedLeader"/>. The
/// entries and the machine are in <see cref="RaftLog"/>. The core takes messages apart, and goes from role to role.</para>
/// <para>What its owner owes it. Safety rests on the order:</para>
/// <list type="number">
/// <item><b>Ask.</b> <see cref="Start(TimeSpan, RaftEffects)"/> once, then any inputs, one after the other, at times that never go back. After one or more of
/// them <see cref="Flush"/> once: it appends and broadcasts what was submitted, answers the leader cumulatively and announces commits.
/// All of them fill the same <see cref="RaftEffects"/>.</item>
/// <item><b>Persist.</b> Pass <see cref="RaftEffects.Write"/> to the journal, if the member has a disk. With
/// <see cref="RaftSettings.IsDurable"/>, hold back all other effects until the term and vote are durable. Entries may follow later, because
/// the core acknowledges them only after <see cref="OnDurable"/>.</item>
/// <item><b>Send.</b> The frames in their order on each bond, then the closes. A frame may be lost only together with all that
/// follow it there, except for what <see cref="FrameKinds.MayBeSkipped"/> allows.</item>
/// <item><b>Apply.</b> The machine has been called for all that was committed. What is left is to tell of it: first what was taken back,
/// then what is true now, then whoever waited for it.</item>
/// <item><b>Go on.</b> Give the effects back, end the group if they say so, and call <see cref="Advance"/> no later than
/// <see cref="NextDeadline"/>.</item>
/// </list>
/// <para>It opens and closes no bonds, checks no tickets and decodes no commands. An exception from the machine or the log store passes
/// through and leaves the core unusable.</para>
/// </remarks>
internal sealed partial class RaftCore
{
    private readonly RaftSettings _settings;
    private readonly RandomSource _random;
    private readonly ISyncScheme _sync;
    private readonly ISyncProvider _provider;
    private readonly PlainPace _plainPace;
    private readonly BondTable _bonds = new();
    private readonly StepContext _step;
    private readonly PendingCalls _pending;
    private readonly BootstrapHistory _history;
    private readonly RaftLog _log;
    private readonly QuorumPolicy _quorum;
    private readonly ElectionTimer _timer;
    private readonly EarlyElection _earlyElection;
    private readonly PartitionTieBreak _tieBreak;
    private readonly RollbackDetector _rollbackDetector;
    private readonly RestartBarrier _restartBarrier;
    private readonly Departure _departure;
    private readonly CarriedCalls _carried;

    private Term _term;
    private GroupMember? _vote;
    private bool _authorized = true;

    // At most one of them: what this node does in the current term.
    private Leadership? _leading;
    private Election? _election;
    private AcceptedLeader? _following;

    // The same, or the one before it.
    private AcceptedLeader? _lastFollowed;

    /// <summary>A core that has not started.</summary>
    /// <param name="settings">Validated settings.</param>
    /// <param name="log">Cleared by a start without a memory: without term and vote old entries mean nothing.</param>
    /// <param name="machine">In its initial state.</param>
    /// <param name="random">For timers, stripe and request ids.</param>
    /// <param name="sync">How members that are behind catch up; null = log replay.</param>
    public RaftCore(RaftSettings settings, ILogStore log, IRaftMachine machine, RandomSource random, ISyncScheme? sync = null)
    {
        _settings = settings;
        _random = random;
        _sync = sync ?? LogReplayScheme.Instance;
        _step = new StepContext(_bonds);
        _history = new BootstrapHistory(_bonds, isOnly: settings.IsMajority);
        _pending = new PendingCalls(random, machine, settings.IsMajority);
        _plainPace = new PlainPace(settings.ReplayAnswerBytes);
        _log = new RaftLog(settings, log, machine, _pending, _history, _step, _sync.KeepsHistory, OnCommitted);
        _rollbackDetector = new RollbackDetector(settings, _step, _bonds, _log);
        _restartBarrier = new RestartBarrier(settings, _step, _bonds);
        _departure = new Departure(settings, _step, _bonds, _log.Configs);
        _carried = new CarriedCalls(settings, _step, _pending);
        _quorum = settings.IsMajority
            ? new MajorityQuorumPolicy(settings, _step, _bonds, _log.Configs, machine, _departure)
            : new AvailableQuorumPolicy(settings, _bonds, machine, random, _restartBarrier);
        _timer = new ElectionTimer(settings, _step, machine, _quorum, random);
        _earlyElection = new EarlyElection(settings, _step, _bonds, machine, _quorum);
        _provider = _sync.CreateProvider(this);
        _tieBreak = new PartitionTieBreak(settings, _step, _bonds, _log, _history, _provider);
    }

    /// <summary>What this node does in the current term.</summary>
    public RaftRole Role =>
        _leading is not null ? RaftRole.Leader : _election is not null ? RaftRole.Candidate : RaftRole.Follower;

    /// <summary>Majority: whether this process has the role Voter.</summary>
    public bool IsVoter => _quorum.IsVoter;

    /// <summary>The current term.</summary>
    public Term Term => _term;

    /// <summary>The leader, as published: this node, or the sender of accepted entries.</summary>
    public PeerId? Leader => _leading is not null ? _settings.Self : _following?.Member.PeerId;

    /// <summary>Whether this node leads, or follows with a verified log.</summary>
    public bool Online => (_leading is not null || _following is { IsVerified: true }) && _authorized && State == RaftState.Running;

    /// <summary>The last committed and applied entry.</summary>
    public LogCursor Committed => _log.Committed;

    /// <summary>The last entry of the log.</summary>
    public LogCursor LogPosition => _log.Last;

    /// <summary>Whether the core still works.</summary>
    public RaftState State => _log.State;

    /// <summary>The last entry in common with the leader, where the machine could not be rebuilt from there.</summary>
    public LogCursor? DivergedAt => _log.DivergedAt;

    /// <summary>What is published, all at once.</summary>
    public RaftStatus Status => new()
    {
        State = State,
        Term = _term,
        Leader = Leader,
        IsLeader = _leading is not null,
        IsOnline = Online,
        IsAuthorized = _authorized,
        IsRosterComplete = IsRosterComplete,
        IsSettled = Online && _quorum.IsSettled && (!_settings.IsMajority || Committed.Term == _term),
        IsVoter = IsEffectiveVoter,
        Voters = Voters,
        TargetVoters = _settings.TargetSizeOf(_log.Configs.Committed),
        Departure = Departure,
        IsDurable = IsDurable,
        QuorumStatus = _quorum.QuorumStatus,
        HasPeerWithLog = _log.Last.Index.IsZero && _bonds.AnyHasLog,
        CommitteeSize = CommitteeSize,
        Committed = Committed,
        Log = _log.Last,
        DivergedAt = DivergedAt,
    };

    /// <summary>Which founding the entries of term 1 belong to; null when there are none, or it is not known.</summary>
    public UniqueId? BootstrapLineage => _history.Lineage;

    /// <summary>Whether a catch-up is under way.</summary>
    public bool IsCatchingUp => CatchUp is not null;

    /// <summary>The catch-up that is under way; null = the log is the leader's, or nobody's.</summary>
    public ISyncCatchUp? CatchUp => _following?.CatchUp;

    /// <summary>The candidate this node voted for in the current term.</summary>
    public GroupMember? VotedFor => _vote;

    /// <summary>When the next candidacy is due; <see cref="TimeSpan.MaxValue"/> on a leader.</summary>
    public TimeSpan ElectionDeadline => _timer.Deadline;

    /// <summary>Calls and queries that are not completed yet.</summary>
    public int PendingCount => _pending.Count + (_leading?.Waiting ?? 0);

    /// <summary>Members that count, this node included; 0 when it does not lead. In Majority: members of the roster.</summary>
    public int CommitteeSize => _leading?.ProgressTracker.Count ?? 0;

    /// <summary>Majority: processes that the leader keeps account of.</summary>
    public int TrackedCount => _leading?.ProgressTracker.TrackedCount ?? 0;

    /// <summary>Majority: the members of the last committed roster, ascending; empty before the founding.</summary>
    public IReadOnlyList<GroupMember> Voters => _log.Configs.Committed?.List ?? [];

    /// <summary>
    /// Majority: the members of the roster in force in this log, committed or not; empty before the founding.
    /// </summary>
    public IReadOnlyList<GroupMember> VotersInForce => _log.Configs.Current?.List ?? [];

    /// <summary>Whether this process counts: a member of the last committed roster; in Available always.</summary>
    public bool IsEffectiveVoter => _quorum.IsEffective;

    /// <summary>
    /// Majority: online, and the last committed roster has its target size, each member being this process or bonded with that
    /// incarnation. In Available: online.
    /// </summary>
    public bool IsRosterComplete => Online && _quorum.IsComplete;

    /// <summary>The time by which <see cref="Advance"/> has to be called; <see cref="TimeSpan.MaxValue"/> = never.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            if (State == RaftState.Terminated)
                return TimeSpan.MaxValue;
            var next = _leading?.NextDeadline ?? _timer.Deadline;
            next = IsQuiescent ? TimeSpan.MaxValue : Earlier(next, _earlyElection.Deadline);
            next = Earlier(next, _pending.NextDeadline);
            next = Earlier(next, Earlier(_carried.Deadline, _departure.Deadline));
            next = Earlier(next, CatchUp?.NextDeadline ?? TimeSpan.MaxValue);
            next = Earlier(next, _rollbackDetector.NextDeadline(_term));
            return Earlier(next, _provider.NextDeadline);
        }
    }

    /// <summary>Starts the group on this node: the join.</summary>
    public void Start(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        _log.Start();
        _timer.Start();
        Leave();
    }

    /// <summary>
    /// Majority: a learner votes from now on. It has voted in no term before, and keeps its log. Peers have to be told by new bonds.
    /// </summary>
    public void BecomeVoter() => _quorum.BecomeVoter();

    /// <summary>Whether the local node's own tickets are valid; true until told otherwise.</summary>
    public void SetAuthorized(bool isAuthorized, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (isAuthorized && !_authorized && _term.IsZero)
            _timer.Restart();   // it could have no bond until now
        _authorized = isAuthorized;
        if (!isAuthorized && Role != RaftRole.Follower)
            BecomeFollower(_term);
        Leave();
    }

    /// <summary>A bond was made. One that exists with the same peer is replaced.</summary>
    /// <param name="number">By which frames name the bond; greater than those of all before.</param>
    /// <param name="member">The peer, with its incarnation; none when it sent none.</param>
    /// <param name="isExtended">Whether both ends sent the extension block.</param>
    /// <param name="isVoter">Majority: whether the peer announced the role Voter.</param>
    /// <param name="now">The time.</param>
    /// <param name="effects">What to do.</param>
    /// <param name="traits">What else it has said of itself.</param>
    /// <param name="profile">Its voter count and zone.</param>
    public void BondUp(
        long number, GroupMember member, bool isExtended, bool isVoter, TimeSpan now, RaftEffects effects, BondTraits traits = BondTraits.None,
        MemberProfile profile = default)
    {
        Enter(now, effects);
        if (State != RaftState.Terminated && member.PeerId != _settings.Self)
            AddBond(new BondView(number, member, isExtended, isVoter, traits) { MadeAt = now, Profile = profile });
        Leave();
    }

    /// <summary>A bond ended.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="departed">Whether the peer said good-bye.</param>
    /// <param name="now">The time.</param>
    /// <param name="effects">What to do.</param>
    /// <param name="heardAt">When its last bytes came; null = just now.</param>
    public void BondDown(PeerId peer, bool departed, TimeSpan now, RaftEffects effects, TimeSpan? heardAt = null)
    {
        Enter(now, effects);
        _bonds.Find(peer)?.LastHeardAt = heardAt;
        if (State != RaftState.Terminated)
            RemoveBond(peer, departed);
        Leave();
    }

    /// <summary>Bytes arrived on a bond, though no whole message yet: a large answer is a sign of life.</summary>
    public void Heard(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        NoteSignOfLife(peer);
        Leave();
    }

    /// <summary>A Raft message arrived.</summary>
    /// <param name="peer">Over whose bond.</param>
    /// <param name="message">
    /// The message without the bond's tag. If <see cref="RaftWire.IsKept"/>, slices of it are kept: its memory must not
    /// change any more.
    /// </param>
    /// <param name="now">The time.</param>
    /// <param name="effects">What to do.</param>
    public void Receive(PeerId peer, ReadOnlyMemory<byte> message, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (State != RaftState.Terminated && _bonds.Find(peer) is { } bond && !TryHandle(bond, message))
            _step.Effects.Closes.Add((bond.Number, CloseCode.ProtocolViolation));
        Leave();
    }

    /// <summary>Does what is due.</summary>
    public void Advance(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (State != RaftState.Terminated)
            DoWhatIsDue();
        Leave();
    }

    /// <summary>Ends a turn: appends, broadcasts and answers what the inputs since the last one asked for.</summary>
    /// <param name="now">The time.</param>
    /// <param name="effects">What to do.</param>
    /// <param name="moreFollows">
    /// Whether commands are about to be submitted: a commit is then announced by the entries that follow at once, not by a
    /// message of its own.
    /// </param>
    public void Flush(TimeSpan now, RaftEffects effects, bool moreFollows = false)
    {
        Enter(now, effects);
        if (State != RaftState.Terminated)
        {
            if (_leading is { } leading && !leading.TryFlush(moreFollows))
                LeaveLeadToMembers();
            FlushAnswer();
            FlushHandovers();
        }

        CheckSafety();
        IssueWriteRequest();
        Leave();
    }

    private static TimeSpan Earlier(TimeSpan one, TimeSpan other) => one < other ? one : other;

    private void DoWhatIsDue()
    {
        EndQuiescenceIfDue();
        if (_leading is { } leading)
        {
            if (!leading.TryAdvance())
                BecomeFollower(_term);
        }
        else if (!IsQuiescent && _step.Now >= _timer.Deadline)
        {
            OnElectionTimeout();
        }

        if (_earlyElection.TryTake())
            StartEarly();
        _pending.Expire(_step.Now, _step.Effects);
        _rollbackDetector.Advance(_term);
        _provider.Advance(_step.Now);
        CatchUp?.Advance(_step.Now);
    }

    /// <summary>Handles a message; false when it breaks the protocol.</summary>
    private bool TryHandle(BondView bond, ReadOnlyMemory<byte> message)
    {
        if (message.IsEmpty)
            return false;
        var kind = (RaftMessageKind)message.Span[0];
        EndQuiescenceOfLeader(kind);
        return kind switch
        {
            RaftMessageKind.AppendEntries =>
                AppendEntries.TryRead(message, bond.IsExtended, out var entries) && TryHandle(bond, entries),
            RaftMessageKind.AppendEntriesResponse =>
                AppendEntriesResponse.TryRead(message.Span, bond.IsExtended, out var response)
                && OnAppendEntriesResponse(bond, response),
            RaftMessageKind.RequestVote =>
                RequestVote.TryRead(message.Span, bond.IsExtended, out var request) && OnRequestVote(bond, request),
            RaftMessageKind.RequestVoteResponse =>
                RequestVoteResponse.TryRead(message.Span, bond.IsExtended, out var vote)
                && OnRequestVoteResponse(bond, vote),
            RaftMessageKind.Forward =>
                ForwardMessage.Read(message, bond.IsExtended) is { } forward && OnForward(bond, forward),
            RaftMessageKind.StateSync => OnStateSync(bond, message),
            RaftMessageKind.DurableWatermark => _rollbackDetector.TryReceive(bond, message.Span, _term),
            RaftMessageKind.Wake => bond.IsPulsed,
            RaftMessageKind.Leaving => _departure.TryReceive(bond, message.Span),
            _ => false,
        };
    }

    private bool TryHandle(BondView bond, in AppendEntries message)
    {
        if (!OnAppendEntries(bond, message))
            return false;
        QuiesceOrWake(bond, message);
        return true;
    }

    private bool OnAppendEntriesResponse(BondView bond, in AppendEntriesResponse response)
    {
        if (response.Term > _term)
            BecomeFollower(response.Term);
        else if (response.Term == _term)
            OnAnswer(bond, response);
        return true;
    }

    private void AddBond(BondView bond)
    {
        RemoveBond(bond.Peer, departed: false);
        _leading?.Quiescence.End();
        _bonds.Add(bond);
        if (!bond.IsExtended)
            _history.BecomeMixed(_following is { IsVerified: true } leader ? _bonds.Find(leader.Member.PeerId) : null);
        _rollbackDetector.OnCome(bond, _term);
        _departure.Tell(bond);
        _earlyElection.OnBondsChanged();
        _restartBarrier.OnBondsChanged();
        _quorum.OnCome(bond);
        _leading?.OnCome(bond);
        _provider.BondUp(bond);
        CatchUp?.BondUp(bond);
    }

    private void RemoveBond(PeerId peer, bool departed)
    {
        if (_bonds.Remove(peer) is not { } bond)
            return;
        bond.HasDeparted = departed;
        _earlyElection.OnBondsChanged();
        _restartBarrier.OnBondsChanged();
        _quorum.OnGone(bond.Member, departed);
        _leading?.Quiescence.End();
        _provider.BondDown(bond); // while the leader still knows what it has acknowledged
        _leading?.OnGone(bond);
        _plainPace.Gone(peer);
        if (_following is { } leader && leader.Member.PeerId == peer)
            LoseLeader(leader, bond);
        CatchUp?.BondDown(bond);
    }

    // Members that catch up are served from what is committed; what they do not need any more may go.
    private void OnCommitted()
    {
        _restartBarrier.OnCommitted();
        NoteCarriedRemains();
        _provider.Committed(_log.Committed);
        _log.Prune(_provider.SafeToPrune);
    }
}
