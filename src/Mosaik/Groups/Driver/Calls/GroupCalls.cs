using Mosaik.Groups.Driver.Traces;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Tracks a group's calls from the queue to their completion. This includes retries, and weak queries (local reads) that arrive before the
/// node is online.
/// </summary>
/// <remarks>Used only on the group's event loop, except for <see cref="Queue"/>. A step is one iteration of that loop.</remarks>
internal sealed class GroupCalls
{
    // Large enough to fill a replication batch. Starting a call is cheap, whereas every additional step costs a network message.
    private const int MaxCallsPerStep = 4096;

    private readonly GroupContext _context;
    private readonly HashSet<GroupCall> _pending = [];
    private readonly List<GroupCall> _taken = [];
    private readonly EarlyQueries _early;
    private RaftCore _core;
    private readonly CallRetrier _retrier;
    private readonly UncommittedFeeds _fed = new();
    private readonly BatchPacer _pacer = new();

    // Pending calls that the leader rejected during a leadership transfer, in submission order. The call queue's in-flight limit bounds the
    // number of commands in this list.
    private readonly List<GroupCall> _redirected = [];
    private Completion? _drained;
    private bool _isHeld;

    public GroupCalls(GroupContext context, RaftCore core)
    {
        (_context, _core) = (context, core);
        _retrier = new CallRetrier(core, isCommitFinal: context.RequiresQuorum, (context.Options.CommandQueueCapacity, CallQueue.MaxBytes));
        _early = new EarlyQueries(context.Options, context.Loop);
        Queue = new CallQueue(context.Options.CommandQueueCapacity, context.Loop.Wake);
    }

    public CallQueue Queue { get; }

    private bool CanResubmit => _redirected.Count > 0 && !_core.HoldsCalls;

    /// <inheritdoc cref="CallRetrier.Attach"/>
    public void Attach(RaftCore core, RaftEffects effects) => _retrier.Attach(_core = core, effects);

    /// <summary>Returns the next time at which paused commands may be submitted or a waiting call may time out.</summary>
    public TimeSpan NextDeadline(VoterPromotion promotion)
    {
        var next = _early.NextDeadline < _retrier.NextDeadline ? _early.NextDeadline : _retrier.NextDeadline;
        var opensAt = promotion.ReconnectDeadline ?? _pacer.NextBatchAt;
        return _isHeld && !_core.HoldsCalls && opensAt < next ? opensAt : next;
    }

    /// <summary>Resubmits the calls that can continue, and starts a bounded number of queued calls.</summary>
    public void Begin(GroupDriver driver, bool isHeld, RaftEffects effects)
    {
        Invariant.Holds(_context.Loop.IsCurrent);
        if (CanResubmit)
            Resubmit(effects);
        _retrier.TimeoutsStartAt = _context.Loop.TimeoutsStartAt;
        _retrier.Advance(_context.Now, effects);
        Queue.IgnoresLimits = _retrier.WaitsIndefinitely;
        Queue.Take(_taken, MaxCallsPerStep, isHeld);
        foreach (var call in _taken)
            call.Begin(driver);
        _taken.Clear();
        _early.Expire(_context.Now);
    }

    /// <summary>
    /// Returns whether commands must stay queued. This is the case during a leadership transfer, while this node is being promoted to
    /// voter, and briefly while a batch is in flight.
    /// </summary>
    public bool MustHold(RaftCore core, VoterPromotion promotion) => core.HoldsCalls || promotion.HoldsCalls(_context.Now)
        || (core.Role == RaftRole.Leader && !_pacer.CanStartBatch(core.Committed.Index, _context.Now));

    /// <summary>Returns whether a call can be started or retried now.</summary>
    public bool HasWork(bool isHeld)
    {
        // A leader with at most one caller rarely receives a command while a batch is in flight. It therefore sets no pacing timer, and
        // lets a new command wake the loop.
        _isHeld = isHeld && (_core.Role != RaftRole.Leader || _pending.Count > 1 || Queue.HasPendingCommand);
        return Queue.HasWork(_isHeld) || _retrier.HasWork || CanResubmit;
    }

    /// <summary>
    /// Returns a completion that is signaled at the end of a step once no calls are pending, or once the pending calls can no longer
    /// succeed.
    /// </summary>
    public Completion Drain() => _drained ??= new Completion(_context.Scheduler);

    /// <summary>Records that the leader has appended a batch, so that the pacer can schedule the next batch.</summary>
    public void OnBatch(LogIndex end) => _pacer.OnBatch(end, _context.Now);

    /// <summary>Registers a call that is passed to the Raft core. The core reports its completion.</summary>
    public void AddPending(GroupCall call)
    {
        Invariant.Holds(_context.Loop.IsCurrent);
        _pending.Add(call);
    }

    /// <summary>Passes commands to the Raft core, through the retrier if the call has retries.</summary>
    public void Submit(CommandCall call, RaftEffects effects)
    {
        AddPending(call);
        if (call.Mode == SubmitMode.Execute)
            _context.Statistics.OnWriteStarted(call);
        if (call is ReplyCall<bool> { Retry: not null, CommandCount: 1 } && _context.RequiresQuorum)
            _context.RecentReplies ??= new RecentReplies();
        if (call.Retry is { } retry)
            _retrier.Submit(retry, _context.Now, effects);
        else
            SubmitOnce(call, effects);
    }

    /// <summary>Defers a weak query until the node first comes online.</summary>
    public void DeferQuery(GroupCall query)
    {
        Invariant.Holds(_context.Loop.IsCurrent);
        _early.Add(query, _context.Now);
    }

    /// <summary>
    /// Completes the calls whose outcome was determined in this step. The group status must be published first, so that the callers see the
    /// updated status.
    /// </summary>
    public void Complete(RaftEffects batch, GroupDriver driver)
    {
        Invariant.Holds(_context.Loop.IsCurrent);
        Invariant.Holds(driver.Status.Current.Committed == batch.Status.Committed, "the status is published before the "
            + "calls of its batch complete");
        if (driver.Status.Current.HasState)
            _early.Begin(driver);
        var (commands, bytes) = (0L, 0L);
        foreach (var completion in batch.Commands)
        {
            if (Complete(completion, batch.Status, driver.Traces) is not { } call)
                continue;
            commands += call.CommandCount;
            bytes += call.CommandBytes;
        }

        var settled = _fed.RemoveCompleted(batch.Status.Committed.Index, batch.Status.Leader, batch.Status.Term);
        commands += settled.Commands;
        bytes += settled.Bytes;
        if (commands > 0)
            Queue.ReleaseCapacity(commands, bytes);
        foreach (var completion in batch.Queries)
            Complete(completion, batch.Status);
        if (_drained is not null && ((_pending.Count == 0 && Queue.IsEmpty) || !(_core.Online || _core.HoldsCalls) || batch.Status.QuorumStatus.LacksQuorum))
            _drained.TrySetResult();
    }

    /// <summary>Fails all calls that have left the queue, because the group has stopped.</summary>
    /// <param name="error">Creates the exception for each call (see <see cref="CallQueue.Close"/>).</param>
    public void Fail(Func<OfflineOutcome?, Exception> error)
    {
        _drained?.TrySetResult();
        foreach (var call in _redirected)
            call.Fail(error(call.CommandCount > 0 ? OfflineOutcome.NotSubmitted : null));
        _redirected.Clear();
        foreach (var call in _taken)
            call.Fail(error(OutcomeOf(call))); // started calls are failed again below, which has no effect
        foreach (var call in _pending)
            call.Fail(error(OutcomeOf(call)));
        _pending.Clear();
        _early.Fail(error(null));
    }

    /// <summary>The outcome of a call that was passed to the Raft core, or was about to be.</summary>
    private static OfflineOutcome? OutcomeOf(GroupCall call) => call switch
    {
        CommandCall { Retry: { Phase: RetryPhase.Waiting } held } => held.Failure.Outcome,
        _ => call.CommandCount > 0 ? OfflineOutcome.Unknown : null,
    };

    private void SubmitOnce(CommandCall call, RaftEffects effects)
    {
        if (call.LeaderTerm is { } term && (_core.Role != RaftRole.Leader || _core.Term != term))
            effects.Commands.Add(new CommandCompletion(call, new CommandFailure(OfflineOutcome.NotSubmitted, OfflineReason.NoLeader), null));
        else
            _core.Submit(call, call.Commands, call.Mode, _context.Now, effects);
    }

    private void Resubmit(RaftEffects effects)
    {
        foreach (var call in _redirected)
        {
            if (call is CommandCall commands)
                SubmitOnce(commands, effects);
            else
                _core.Query(call, ((StrongQueryCall)call).Query, isStrong: true, _context.Now, effects);
        }

        _redirected.Clear();
    }

    /// <returns>The call, if its commands are no longer in flight.</returns>
    private CommandCall? Complete(in CommandCompletion completion, in RaftStatus status, GroupTraces traces)
    {
        var call = (CommandCall)completion.Token; // Submit passes the call as the token
        if (call.Retry is { } retry && !_retrier.TryComplete(retry, completion, _context.Now))
            return null;
        if (call.Retry is null && completion.Failure == CommandFailure.Redirected)
        {
            _redirected.Add(call);
            return null;
        }

        if (!_pending.Remove(call))
            return null;
        call.ReleaseCommands();
        if (call is ReplyCall<bool> { Retry: not null, CommandCount: 1, Replies: null } unanswered && completion is { IsDone: true, Assigned: { } found }
            && _context.RecentReplies?.Find(found.Start.Value) is { } reply)
        {
            unanswered.Replies = [reply];
        }

        _context.Statistics.OnWriteCompleted(call, completion.IsDone);
        if (call is { Mode: SubmitMode.Feed, Trace: { } trace } && completion is { IsDone: true, Assigned: { } fed })
            traces.OnFed(trace, fed, status.Term);
        var isInFlight = call.Mode == SubmitMode.Feed && completion.Assigned is { } range && range.End > status.Committed.Index;
        if (isInFlight)
            _fed.Appended(completion.Assigned!.Value.End, call.CommandCount, call.CommandBytes); // isInFlight implies an assigned range
        using (ContinuationChain.BeginHandOff())
            call.Result.TrySetResult(completion);
        return isInFlight ? null : call;
    }

    private void Complete(in QueryCompletion completion, in RaftStatus status)
    {
        var call = (StrongQueryCall)completion.Token; // SubmitQuery passes the call as the token
        if (completion.Outcome == QueryOutcome.Redirected)
        {
            _redirected.Add(call);
            return;
        }

        if (completion.Outcome == QueryOutcome.Offline && call.Retry is { } retry && _retrier.TryRetry(retry, _context.Now))
            return;
        if (!_pending.Remove(call))
            return;
        using var handOff = ContinuationChain.BeginHandOff();
        if (completion.Outcome == QueryOutcome.Diverged)
            call.Fail(new GroupDivergedException(_context.GroupId, status.DivergedAt ?? status.Committed));
        else
            call.Result.TrySetResult(completion);
    }
}
