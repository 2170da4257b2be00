using Mosaik.Discovery;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Driver.Traces;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Lifecycle;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>
/// The event loop of one Raft group. It owns the <see cref="RaftCore"/>, the bonds (connections to other members) and all other state of
/// the group.
/// </summary>
/// <remarks>
/// <para>The core performs no I/O. It collects its output, the <i>effects</i>: messages to send, log writes and completed calls. In each
/// iteration of the loop, <see cref="Step"/> passes a bounded amount of input to the core and starts the disk writes. Then
/// <see cref="FinishStep"/> applies the effects. The loop itself is in GroupDriver.Running.cs. It never waits for a peer, and runs user code
/// only to apply commands and answer queries.</para>
/// <para><see cref="LocalMemberManager"/> suspends this member (takes it offline), for example when its disk is full. It can also restart the
/// member with a new core. Its <see cref="Gate"/> hides members with another <i>history</i> (an independent Raft log) from the core. Members
/// announce their history in a <i>claim</i>.</para>
/// <para>A failure stops only this group. The loop keeps running until each bond has reported that it is closed.</para>
/// </remarks>
internal sealed partial class GroupDriver : IBondObserver
{
    private const int MaxMessagesPerBondPerStep = 64;

    private readonly GroupContext _context;
    private readonly GroupLoop _loop;
    private readonly RaftCoreComponents _components;
    private readonly LocalMemberManager _localMember;
    private readonly RaftEffectsPool _effects = new();
    private readonly BondManager _bonds;
    private readonly CatalogChanges _catalogChanges = new();
    private readonly GroupCalls _calls;
    private readonly VoterPromotion _promotion = new();
    private readonly StatusPublisher _publisher;
    private readonly RaftEventLog _eventLog;
    private readonly LagMonitor _lagMonitor;
    private readonly GroupShutdown _shutdown;
    private readonly Action<GroupDriver> _onFailed;
    private readonly GroupMemory.TailShare _retainedLogBudget; // this group's share of the node's memory for old log entries
    private RaftCore _core;
    private Task _runTask = Task.CompletedTask;
    private long _lastBytesFromLeaderAt;
    private volatile bool _hasBacklog; // at the end of the last step

    // Whether the effects of the last step are held back until the term and the vote are durable.
    private bool _isAwaitingFsync;

    public GroupDriver(
        GroupContext context, RaftCoreComponents components, OpenGroupRegistration registration, INodeStorage? storage,
        Action<GroupDriver> onFailed)
    {
        var (settings, log, machine, sync) = components;
        _components = components;
        _context = context;
        _shutdown = new GroupShutdown(context.Scheduler);
        QuotaPort = context.NodeContext.QuotaPort.CreateGroupQuota(context, machine);
        BackupPort = context.NodeContext.BackupPort?.CreateGroupBackup(context, components);
        _localMember = new LocalMemberManager(context, registration, storage, QuotaPort, BackupPort, () => _shutdown.IsLeaving);
        _loop = context.Loop;
        _retainedLogBudget = new(context.NodeContext.Memory, _loop);
        _onFailed = onFailed;
        _core = new RaftCore(settings, log, machine, context.Random, sync); // a placeholder until StartMember creates the real core
        _bonds = new BondManager(context, this);
        _calls = new GroupCalls(context, _core);
        var logGauge = log is InMemoryLogStore memoryLog
            ? new LogGauge(memoryLog, isSizeAccepted: sync is { RetainsFullLog: false } || context.NodeContext.Policy.AllowsLongLogs, context.Metrics, context.Logger, context.GroupId)
            : null;
        _publisher = new StatusPublisher(context, logGauge);
        _eventLog = new RaftEventLog(context);
        _lagMonitor = new LagMonitor(context);
        Traces = new GroupTraces(context, _bonds.PublicView, () => _core.Role == RaftRole.Leader);
    }

    public GroupId GroupId => _context.GroupId;

    public GroupOptions Options => _context.Options;

    /// <summary>The event loop. State owned by the loop may be accessed only during a step.</summary>
    public GroupLoop Loop => _loop;

    public CallQueue CallQueue => _calls.Queue;

    public ObservedValue<GroupStatus> Status => _publisher.Status;

    /// <summary>Reports rollbacks of entries that conflict with the leader's log.</summary>
    public DivergenceHub<RaftDivergence> Divergences => _publisher.Divergences;

    /// <summary>The bonds as the application sees them.</summary>
    public GroupBonds Bonds => _bonds.PublicView;

    /// <summary>Canceled when this node loses leadership. It is already canceled if the node is not the leader.</summary>
    public CancellationToken LeadershipToken => _publisher.LeadershipToken;

    /// <summary>Completes when the group has stopped on this node, and faults with the cause if the group failed.</summary>
    public Completion Completion => _shutdown.Completion;

    /// <inheritdoc cref="GroupShutdown.Failure"/>
    public Exception? Failure => _shutdown.Failure;

    public Type? MachineType => _context.ApplyWatchdog.StateMachineType;

    /// <summary>The tracing spans of applied commands. Only the loop uses them.</summary>
    public GroupTraces Traces { get; }

    /// <summary>The type layouts (serialization schemas) that the connected members have announced. Read only on the loop.</summary>
    public IEnumerable<Layout> PeerLayouts => _bonds.All.ToArray().Select(static bond => bond.Extension?.Layouts?.Data).OfType<Layout>();

    // The bond manager reads the next six properties to describe this member in handshakes, and to check its peers.
    BondTraits IBondObserver.Traits => _core.BootstrapTraits; // flags that describe the Raft state

    MemberProfile IBondObserver.Profile => _core.Profile; // settings such as the zone

    HistoryClaim? IBondObserver.History => Gate?.Claim;

    LocalProgress IBondObserver.Progress => DefinitionDriver.GetProgress(_core, _context); // whether it has bootstrapped and has entries

    PeerId? IBondObserver.Leader => _core.Leader;

    public void Start()
    {
        _context.Metrics.RecordJoined();
        GroupsLog.GroupJoined(_context.Logger, GroupId, GroupId); // printed once with its name, and once in full
        _runTask = _context.Scheduler.Start(RunAsync);
    }

    /// <summary>Records a change of the catalog or of the local peer entry for the next step, without waking the loop. Thread-safe.</summary>
    public void RecordCatalogUpdate(CatalogUpdate update) => _catalogChanges.Add(update);

    /// <summary>Promotes this node to a voter if it is not a voter already. Thread-safe.</summary>
    public void BecomeVoter()
    {
        if (_localMember.Takeover is { } takeover)
            takeover.BecomeWriter();
        else if (_context.Options.Safety.AllowsVoter(_context.LocalId))
            _promotion.Request();
        _loop.Wake();
    }

    /// <summary>Accepts or rejects an incoming handshake. It is called from outside the loop.</summary>
    public ValueTask<CloseCode?> AdmitAsync(Link link, BondHandshake.Request request, SignedPeerEntry initiator) =>
        _bonds.AdmitAsync(link, request, initiator);

    void IBondObserver.OnBondUp(BondConnection bond)
    {
        Invariant.Holds(_loop.IsCurrent);
        _context.ClockSampler?.OnBondUp(bond); // the sampler compares the members' wall clocks

        // The extension is the part of the peer's handshake that the Rust implementation lacks.
        var extension = bond.Extension;
        var isVoter = extension?.Role == GroupRole.Voter && _context.Options.Safety.AllowsVoter(bond.PeerId);
        if (Gate is { } gate && !gate.Admit(bond.Number, bond.Member, isVoter, extension!.History!, _context.Now, _effects.Current)) // see HasRequiredExtension
            return;
        var traits = extension?.Traits ?? BondTraits.None;
        if (bond.SharedHeartbeat is not null)
            traits |= BondTraits.SharedHeartbeat;
        var profile = extension?.Profile ?? default;
        _core.OnBondUp(bond.Number, bond.Member, bond.SupportsExtensions, isVoter, _context.Now, _effects.Current, traits, profile, bond.Rtt);
    }

    void IBondObserver.OnBondDown(BondConnection bond)
    {
        Invariant.Holds(_loop.IsCurrent);

        // Messages that arrived before the bond closed are still processed.
        while (bond.TryDequeue(out var message))
            Receive(bond, message);
        _context.Layouts?.Members.Find(bond.PeerId)?.HasDeparted = bond.HasDeparted;
        var hasExited = bond.SharedHeartbeat is { Connection.HasPeerExited: true };
        _core.OnBondDown(bond.PeerId, bond.HasDeparted, _context.Now, _effects.Current, bond.LastReceivedAt, hasExited);
        Gate?.OnBondDown(bond.PeerId, _context.Now, _effects.Current);
    }

    void IBondObserver.OnAuthorizationChanged(bool isAuthorized)
    {
        Invariant.Holds(_loop.IsCurrent);
        _core.SetAuthorized(isAuthorized, _context.Now, _effects.Current);
    }

    // A node is excluded if it is suspended, or isolated only by its peers' connection limits. It must then not become the leader.
    void IBondObserver.OnExclusionChanged(bool isExcluded) => _core.SetIsolatedByConnectionLimit(isExcluded, _context.Now, _effects.Current);

    /// <summary>Passes received messages and queued calls to the core, and lets each component run its due timers (<c>Advance</c>).</summary>
    private void ProcessInputs()
    {
        _context.ClockSampler?.Advance(_core, Status.Current.Core, _bonds.All, _effects.Current);
        _core.SetDiskFull(QuotaPort.IsDiskFullAlone);
        ProcessMessages();
        if (_promotion.CheckIfDue(_core, _context.Now))
        {
            _core.BecomeVoter();
            _bonds.ReconnectWithRole(GroupRole.Voter);
        }

        CallQueue.SetPeerCount(_bonds.OtherMemberCount);
        _calls.StartCalls(this, _calls.MustPauseCommands(_core, _promotion), _effects.Current);

        // A data migration makes the group read-only (sealed). Ask to unseal the group if no migration on this node holds the seal.
        if (SealHolders.UnsealCoordinator.TryStartRequest(_core.IsSealed, SealHolders.HasHolders, _context.Now)
            && _context.NodeContext.MigrationTargets.AllowsUnsealing((UniqueId)_context.Definition.IdWithoutSafety))
            RequestSeal(isSealed: false);
        PollLeaderActivity();
        _bonds.Advance();
        if (Gate is { } gate)
        {
            BackupPort?.CompleteRestoreIfLoaded(gate, _effects.Current);
            _context.Migrator?.CompleteIfLoaded(gate, _effects.Current);
        }

        _localMember.Advance(_core, _bonds);
        if (_localMember is { Takeover: not null, Phase: MemberPhase.Joining or MemberPhase.Serving })
            _core.TakeOver(_context.Now, _effects.Current); // has no effect on a learner or a leader

        // A new group may hold its first election early once there are no more members to wait for.
        var mayElectEarly = _core.MayStartEarly && _localMember.MayBootstrapEarly && _bonds.AreAllMembersBonded();
        _core.SetAllMembersBonded(mayElectEarly, _context.Now, _effects.Current);
        _core.Advance(_context.Now, _effects.Current);
        if (_context.Now >= _core.PlacementDeadline)
            ReviewPlacement();
    }

    private void ReviewPlacement()
    {
        var pacer = _context.NodeContext.PlacementPacer;
        var isServing = Status.Current.Core.Suspension is null && BackupPort is not ({ IsRollingBack: true } or { IsLoading: true });
        if (_core.ReviewPlacement(isServing, pacer.MayMove(_context.Now), EstimateRoundTrip, _context.Now, _effects.Current))
            pacer.OnMoved(_context.Now);

        TimeSpan? EstimateRoundTrip(PeerId peer) => _bonds.TryGet(peer, out var bond) ? bond.Rtt : null;
    }

    /// <summary>Applies the effects of a step. Returns whether more work is ready.</summary>
    private bool FinishStep(RaftEffects effects)
    {
        using var step = _loop.Enter();
        ApplyEffects(effects);
        _effects.Return(effects);
        Traces.Advance();
        if (IsWaitingForDisk)
            return _loop.HasItems;
        return _calls.HasWork(_calls.MustPauseCommands(_core, _promotion)) || _loop.HasItems || _bonds.HasMessages;
    }

    /// <summary>
    /// Applies the effects of a step and publishes the resulting status. All output of the group passes through this method, and the order
    /// of the operations matters.
    /// </summary>
    private void ApplyEffects(RaftEffects effects)
    {
        // 1. Send the messages first, because peers are waiting for them. If this step completes calls, defer the flush: the callers are
        // likely to write again, and their next entries can then share a packet with the new commit index.
        if (Gate?.TakeClaimFrames() is { } claims)
            _bonds.Enqueue(claims, gate: null); // claims must also reach the members that the gate hides
        _bonds.Enqueue(effects.Frames, Gate);
        var expectsMore = effects.CommandCompletions.Count > 0;
        if (!expectsMore)
            _bonds.Flush(expectsMore: false);
        foreach (var (bond, code) in effects.BondsToClose)
            _bonds.Close(bond, code);

        // 2. Publish rollbacks before the commits that followed them. Publish the status before the closed bonds, so that an application
        // that sees a bond disappear also sees a status that reflects the loss of that bond.
        _publisher.Publish(effects.Divergences);
        _publisher.Publish(effects.Status, _bonds.All.Length);
        _context.ChangeFeed?.Publish(effects.Status, _core.BootstrapLineage);
        _bonds.PublishClosed();

        // 3. Complete the calls, whose callers now see the new status.
        _calls.Complete(effects, this);
        if (expectsMore)
            _bonds.Flush(expectsMore: true);
        foreach (var item in effects.Events)
            _eventLog.Write(item, Status.Current, _context.IsSuspended || effects.Status.Suspension is not null);

        // 4. Stop the group if the core demands it. IsStaleRestore means that the data directory was replaced with an outdated copy.
        if (effects.TerminationReason is { } reason)
            throw effects.IsStaleRestore && Journal is not null ? Journal.CreateStaleCopyError(reason) : new InvalidOperationException(reason);
    }

    /// <summary>
    /// Reports shared heartbeats to the core of a quiescent (idle) group, which has paused its Raft heartbeats and relies on one heartbeat
    /// per connection for all groups. Shared heartbeats do not wake the loop, so they are polled whenever another event wakes it.
    /// </summary>
    private void PollSharedHeartbeats()
    {
        if (!_core.IsQuiescent)
            return;
        foreach (var bond in _bonds.All)
        {
            if (bond.SharedHeartbeat is not { } heartbeat)
                continue;
            var receivedAt = ExtendToNextHeartbeat(heartbeat.LastReceivedAt);
            var acknowledgedAt = ExtendToNextHeartbeat(heartbeat.AcknowledgedAt);
            _core.OnSharedHeartbeat(bond.PeerId, receivedAt, acknowledgedAt, _context.Now, _effects.Current);
        }

        // Measure timeouts from when the next heartbeat is due, rather than from the last one. Otherwise an idle group would time out after
        // a shorter outage than a busy group.
        TimeSpan ExtendToNextHeartbeat(TimeSpan time) => TimeMath.Min(time + _components.Settings.HeartbeatInterval, _context.Now);
    }

    private void ProcessCatalogChanges()
    {
        if (!_catalogChanges.TryTake(out var peers))
            return;
        _bonds.OnCatalogChanged(peers);
        _bonds.OnLocalEntryPublished();
    }

    private void ProcessMessages()
    {
        foreach (var bond in _bonds.All)
        {
            for (var i = 0; i < MaxMessagesPerBondPerStep && bond.TryDequeue(out var message); i++)
                Receive(bond, message);
            if (bond.ReadAndResetProgress()) // part of a large message was transferred
                _core.OnLargeMessageProgress(bond.PeerId, _context.Now, _effects.Current);
            if (bond.SharedHeartbeat is { Connection.Peer.IsPortReportedClosed: true }) // ICMP "port unreachable" suggests a crash
                _core.OnPortClosed(bond.PeerId, _context.Now, _effects.Current);
        }
    }

    private void Receive(BondConnection bond, in InboundMessage message)
    {
        if (!_localMember.MustRestart) // a core that is about to be replaced must not apply entries to the state machine
        {
            if (Gate is { } gate)
                gate.Receive(bond.PeerId, bond.Number, message.Bytes, _context.Now, _effects.Current);
            else
                _core.Receive(bond.PeerId, message.Bytes, _context.Now, _effects.Current);
        }

        message.Release();
    }

    /// <summary>Treats the partial arrival of a large response from the leader as a heartbeat.</summary>
    private void PollLeaderActivity()
    {
        if (!_core.IsCatchingUp || _core.FollowedLeader is not { PeerId: var leader } || !_bonds.TryGet(leader, out var bond))
            return;
        var readAt = bond.LastReadTimestamp;
        if (readAt == _lastBytesFromLeaderAt)
            return;
        _lastBytesFromLeaderAt = readAt;
        _core.OnBytesReceived(leader, _context.Now, _effects.Current);
    }

    private TimeSpan GetTimeToNextDeadline()
    {
        var next = Journal?.NextDeadline ?? TimeSpan.MaxValue;
        next = TimeMath.Min(next, _bonds.NextDeadline ?? TimeSpan.MaxValue);
        if (IsWaitingForDisk)
            return GetTimeUntil(next);
        next = TimeMath.Min(next, _core.NextDeadline);
        next = TimeMath.Min(next, _core.PlacementDeadline);
        next = TimeMath.Min(next, _localMember.NextDeadline);
        next = TimeMath.Min(next, Traces.NextDeadline);
        next = TimeMath.Min(next, _context.ClockSampler?.NextDeadline ?? TimeSpan.MaxValue);
        next = TimeMath.Min(next, SealHolders.UnsealCoordinator.NextDeadline);

        // Quiescence ends at this deadline unless further shared heartbeats arrive. A deadline more than one heartbeat interval away needs
        // no timer, because the next heartbeat tick wakes the loop if the deadline still applies.
        var quiescence = _core.QuiescenceDeadline;
        if (quiescence < next && quiescence <= _context.Now + _components.Settings.HeartbeatInterval)
            next = quiescence;
        next = TimeMath.Min(next, _calls.GetNextDeadline(_promotion));
        return GetTimeUntil(next);
    }

    private TimeSpan GetTimeUntil(TimeSpan next) =>
        next == TimeSpan.MaxValue ? Timeout.InfiniteTimeSpan : TimeMath.Max(next - _context.Now, TimeSpan.Zero);
}
