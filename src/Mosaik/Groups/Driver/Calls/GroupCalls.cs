using Mosaik.Groups.Driver.Traces;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Tracks the application's calls (commands and queries) to a group. <see cref="StartCalls"/> moves calls from the queue to the Raft core,
/// which reports their outcomes in its output (<see cref="RaftEffects"/>). <c>Complete</c> then retries each call, or wakes its caller and
/// frees its queue capacity. Weak queries (local reads) bypass the core, but are deferred until the node is online.
/// </summary>
/// <remarks>
/// <para>A command call normally waits for the commit. A <i>feed</i> (<c>FeedAsync</c>) waits only until its commands are appended to the
/// log. Both kinds occupy queue capacity until the commit.</para>
/// <para>If a call allows retries, its <c>Retry</c> property is set, and <see cref="CallRetrier"/> repeats it. Any other call is resubmitted
/// only if it was <i>redirected</i>: rejected without effect during a leadership transfer.</para>
/// <para>Used only on the group's event loop, except for <see cref="Queue"/>. A step is one iteration of that loop.</para>
/// </remarks>
internal sealed class GroupCalls(GroupContext context, RaftCore core)
{
    // Large enough to fill a replication batch. Starting a call is cheap, whereas every additional step costs a network message.
    private const int MaxCallsPerStep = 4096;

    private readonly HashSet<GroupCall> _pendingCalls = [];
    private readonly List<GroupCall> _dequeuedCalls = [];
    private readonly List<CommandCall> _executedSheddableCalls = []; // those of the current step
    private readonly DeferredQueries _deferredQueries = new(context);
    private readonly CallRetrier _retrier = new(
        core, isCommitFinal: context.RequiresQuorum, (context.Options.CommandQueueCapacity, CallQueue.MaxBytes));
    private readonly UncommittedFeeds _uncommittedFeeds = new();
    private readonly BatchPacer _pacer = new(); // briefly pauses commands on the leader, so that concurrent callers share a batch

    // Pending calls that the leader rejected during a leadership transfer, in submission order. The call queue's in-flight limit bounds the
    // number of commands in this list.
    private readonly List<GroupCall> _redirectedCalls = [];
    private RaftCore _core = core;
    private Completion? _drainCompletion, _backlogCompletion;
    private bool _isWaitingForPauseToEnd; // if true, the end of the command pause wakes the loop, and new commands do not

    public CallQueue Queue { get; } = new(context.Options.CommandQueueCapacity, context.Loop.Wake);

    // The core's ShouldPauseCalls is true during a leadership transfer.
    private bool CanResubmitRedirected => _redirectedCalls.Count > 0 && !_core.ShouldPauseCalls;

    /// <inheritdoc cref="CallRetrier.Attach"/>
    public void Attach(RaftCore core, RaftEffects effects, bool keepsHistory)
    {
        _core = core;
        _retrier.Attach(core, effects, keepsHistory);
        foreach (var call in _pendingCalls)
            _ = call.TryConvert(context.FormatSwitch); // the retrier drops a call that has failed
    }

    /// <summary>Returns the next time at which paused commands may be submitted or a waiting call may time out.</summary>
    public TimeSpan GetNextDeadline(VoterPromotion voterPromotion)
    {
        var next = TimeMath.Min(_deferredQueries.NextDeadline, _retrier.NextDeadline);
        if (!_isWaitingForPauseToEnd || _core.ShouldPauseCalls)
            return next; // no pause that ends at a known time
        var pauseEndsAt = voterPromotion.ReconnectDeadline ?? _pacer.NextBatchAt;
        return TimeMath.Min(next, pauseEndsAt);
    }

    /// <summary>Resubmits the calls that can continue, and starts a bounded number of queued calls.</summary>
    public void StartCalls(GroupDriver driver, bool areCommandsPaused, RaftEffects effects)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        if (CanResubmitRedirected)
            ResubmitRedirected(effects);
        _retrier.TimeoutsStartAt = context.TimeoutsStartAt;
        var now = context.Now;
        _retrier.Advance(now, effects);
        Queue.IgnoresLimits = _retrier.WaitsIndefinitely; // a call without a timeout may never free its capacity, and must not block others
        if (!_core.IsOnline)
            Queue.ResetWindow();
        Queue.DequeueBatch(_dequeuedCalls, MaxCallsPerStep, areCommandsPaused, now);
        foreach (var call in _dequeuedCalls)
        {
            if (call.TryConvert(context.FormatSwitch))
                call.Start(driver);
            else
                Queue.ReleaseCapacity(call.CommandCount, call.CommandBytes, now);
        }

        _dequeuedCalls.Clear();
        _deferredQueries.FailExpired(context.Now);
    }

    /// <summary>
    /// Returns whether commands must stay queued. This is the case during a leadership transfer, while this node reconnects to the members
    /// to become a voter, and briefly while a batch is in flight.
    /// </summary>
    public bool MustPauseCommands(RaftCore core, VoterPromotion voterPromotion) => core.ShouldPauseCalls
        || voterPromotion.ShouldPauseCalls(context.Now)
        || (core.Role == RaftRole.Leader && !_pacer.CanStartBatch(core.Committed.Index, context.Now));

    /// <summary>Returns whether a call can be started or retried now. Also decides what wakes the loop while commands are paused.</summary>
    public bool HasWork(bool areCommandsPaused)
    {
        // During a pause, the loop normally ignores new commands and sets a timer for the end of the pause. A leader with at most one caller
        // rarely receives a command during a pause. It therefore saves the timer, and lets a new command wake the loop.
        _isWaitingForPauseToEnd = areCommandsPaused && (_core.Role != RaftRole.Leader || _pendingCalls.Count > 1 || Queue.HasPendingCommand);
        return Queue.HasWork(_isWaitingForPauseToEnd) || _retrier.HasWork || CanResubmitRedirected;
    }

    /// <summary>Returns a completion that is signaled once no calls are pending, or once the pending calls can no longer succeed.</summary>
    public Completion GetDrainCompletion() => _drainCompletion ??= new Completion(context.Scheduler);

    /// <summary>Returns a completion that is signaled once the present backlog is finished, or the group has stopped.</summary>
    public Completion GetBacklogCompletion()
    {
        var completion = _backlogCompletion = new Completion(context.Scheduler);
        _core.RunAfterBacklog(() => completion.TrySetResult());
        return completion;
    }

    /// <summary>Records that the leader has appended a batch, so that the pacer can schedule the next batch.</summary>
    public void OnBatchAppended(LogIndex end) => _pacer.OnBatchAppended(end, context.Now);

    /// <summary>Registers a call that is passed to the Raft core. The core reports its completion.</summary>
    public void AddPending(GroupCall call)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        _pendingCalls.Add(call);
    }

    /// <summary>Passes commands to the Raft core, through the retrier if the call has retries.</summary>
    public void Submit(CommandCall call, RaftEffects effects)
    {
        AddPending(call);
        if (call.Mode == SubmitMode.WaitForCommit)
            context.Statistics.OnWriteStarted(call);
        if (IsRetriableConditionalWrite(call) && context.RequiresQuorum)
            context.RecentReplies ??= new RecentReplies(); // for RecoverMissingReply
        if (call.Retry is { } retry)
            _retrier.Submit(retry, context.Now, effects);
        else
            SubmitOnce(call, effects);
    }

    /// <summary>Defers a weak query until the node first comes online.</summary>
    public void DeferQuery(GroupCall query)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        _deferredQueries.Add(query, context.Now);
    }

    /// <summary>Queues a weak query behind the commits and queries that wait for the state machine.</summary>
    public void AnswerAfterBacklog(LocalQueryCall query, GroupDriver driver)
    {
        AddPending(query);
        _core.RunAfterBacklog(() =>
        {
            _pendingCalls.Remove(query);
            query.Answer(driver);
        });
    }

    /// <summary>
    /// Completes the calls whose outcome was determined in this step. The group status must be published first, so that the callers see the
    /// updated status.
    /// </summary>
    public void Complete(RaftEffects effects, GroupDriver driver)
    {
        Invariant.Holds(context.Loop.IsCurrent);
        Invariant.Holds(driver.Status.Current.Committed == effects.Status.Committed, "the status is published before the "
            + "calls of its batch complete");
        if (driver.Status.Current.HasState)
            _deferredQueries.RunAll(driver);

        // Complete the commands, and add up the queue capacity that they free.
        var (commands, bytes) = (0L, 0L);
        ReportExecutedCalls(effects);
        foreach (var completion in effects.CommandCompletions)
        {
            if (CompleteCommand(completion, effects.Status, driver.Traces) is not { } call)
                continue;
            commands += call.CommandCount;
            bytes += call.CommandBytes;
        }

        var completedFeeds = _uncommittedFeeds.RemoveCompleted(effects.Status.Committed.Index, effects.Status.Leader, effects.Status.Term);
        commands += completedFeeds.Commands;
        bytes += completedFeeds.Bytes;
        if (commands > 0)
            Queue.ReleaseCapacity(commands, bytes, context.Now);
        foreach (var completion in effects.QueryCompletions)
            CompleteQuery(completion, effects.Status);

        if (_drainCompletion is null)
            return;

        // A node that is offline only because of a leadership transfer can still complete its calls.
        var canCallsSucceed = (_core.IsOnline || _core.ShouldPauseCalls) && !effects.Status.QuorumStatus.LacksQuorum;
        if ((_pendingCalls.Count == 0 && Queue.IsEmpty) || !canCallsSucceed)
            _drainCompletion.TrySetResult();
    }

    /// <summary>Fails all calls that have left the queue, because the group has stopped.</summary>
    /// <param name="createError">Creates the exception for each call (see <see cref="CallQueue.Close"/>).</param>
    public void FailAll(Func<OfflineOutcome?, Exception> createError)
    {
        _drainCompletion?.TrySetResult();
        _backlogCompletion?.TrySetResult();
        foreach (var call in _redirectedCalls)
            call.Fail(createError(call.CommandCount > 0 ? OfflineOutcome.NotSubmitted : null));
        _redirectedCalls.Clear();
        foreach (var call in _dequeuedCalls)
            call.Fail(createError(GetOfflineOutcome(call))); // started calls are failed again below, which has no effect
        foreach (var call in _pendingCalls)
            call.Fail(createError(GetOfflineOutcome(call)));
        _pendingCalls.Clear();
        _deferredQueries.FailAll(createError(null));
    }

    /// <summary>Tells the caller of a failed call whether its commands may have been applied. Returns null for a query.</summary>
    private static OfflineOutcome? GetOfflineOutcome(GroupCall call) => call switch
    {
        CommandCall { Retry: { Phase: RetryPhase.Waiting } retry } => retry.Failure.Outcome, // between two attempts
        _ => call.CommandCount > 0 ? OfflineOutcome.Unknown : null,
    };

    // A conditional write to a collection is a single command whose reply says whether the write took effect.
    private static bool IsRetriableConditionalWrite(CommandCall call) => call is ReplyCall<bool> { Retry: not null, CommandCount: 1 };

    private void ReportExecutedCalls(RaftEffects effects)
    {
        var otherCommands = 0;
        foreach (var completion in effects.CommandCompletions)
        {
            if (completion is not { IsSuccess: true, Token: CommandCall call })
                continue;
            if (call.Result.IsSheddable)
                _executedSheddableCalls.Add(call);
            else
                otherCommands += call.CommandCount;
        }

        if (otherCommands + _executedSheddableCalls.Count > 0)
            Queue.OnExecuted(_executedSheddableCalls, otherCommands, effects.Status.Committed.Index, context.Now);
        _executedSheddableCalls.Clear();
    }

    private void SubmitOnce(CommandCall call, RaftEffects effects)
    {
        // A call with a LeaderTerm may be appended only by this node, as the leader of that term.
        if (call.LeaderTerm is { } term && (_core.Role != RaftRole.Leader || _core.Term != term))
            effects.CommandCompletions.Add(new(call, new CommandFailure(OfflineOutcome.NotSubmitted, OfflineReason.NoLeader), AssignedRange: null));
        else
            _core.Submit(call, call.Commands, call.Mode, context.Now, effects);
    }

    private void ResubmitRedirected(RaftEffects effects)
    {
        foreach (var call in _redirectedCalls)
        {
            if (call is CommandCall commands)
                SubmitOnce(commands, effects);
            else
                _core.Query(call, ((StrongQueryCall)call).Query, isStrong: true, context.Now, effects);
        }

        _redirectedCalls.Clear();
    }

    /// <returns>The call if its queue capacity can be released, or null if its commands are still in flight or were released already.</returns>
    private CommandCall? CompleteCommand(in CommandCompletion completion, in RaftStatus status, GroupTraces traces)
    {
        var call = (CommandCall)completion.Token; // Submit passes the call as the token
        if (call.Retry is { } retry && !_retrier.TryComplete(retry, completion, context.Now))
            return null;
        if (call.Retry is null && completion.Failure == CommandFailure.Redirected)
        {
            _redirectedCalls.Add(call);
            return null;
        }

        if (!_pendingCalls.Remove(call))
            return null;
        call.ReleaseCommands();
        if (IsRetriableConditionalWrite(call) && completion is { IsSuccess: true, AssignedRange: { } assignedRange })
            RecoverMissingReply((ReplyCall<bool>)call, assignedRange.Start);
        context.Statistics.OnWriteCompleted(call, completion.IsSuccess);

        var isUncommittedFeed = false;
        if (call.Mode == SubmitMode.WaitForAppend && completion.AssignedRange is { } feedRange)
        {
            if (call.Trace is { } trace && completion.IsSuccess)
                traces.OnFeedAppended(trace, feedRange, status.Term);
            isUncommittedFeed = feedRange.End > status.Committed.Index;
            if (isUncommittedFeed)
                _uncommittedFeeds.OnAppended(feedRange.End, call.CommandCount, call.CommandBytes);
        }

        using (ContinuationChain.BeginHandOff()) // lets the waiting code run next on this thread, instead of waking a pool thread
            call.Result.TrySetResult(completion);
        return isUncommittedFeed ? null : call;
    }

    // After a leader change, this node may apply a command before it recognizes the command as its own. The call then has no reply yet.
    private void RecoverMissingReply(ReplyCall<bool> call, LogIndex index)
    {
        if (call.Replies is null && context.RecentReplies?.Find(index.Value) is { } reply)
            call.Replies = [reply];
    }

    private void CompleteQuery(in QueryCompletion completion, in RaftStatus status)
    {
        var call = (StrongQueryCall)completion.Token; // SubmitQuery passes the call as the token
        if (completion.Outcome == QueryOutcome.Redirected)
        {
            _redirectedCalls.Add(call);
            return;
        }

        if (completion.Outcome == QueryOutcome.Offline && call.Retry is { } retry && _retrier.TryRetryQuery(retry, context.Now))
            return;
        if (!_pendingCalls.Remove(call))
            return;
        using var handOff = ContinuationChain.BeginHandOff();
        if (completion.Outcome == QueryOutcome.Diverged)
            call.Fail(new GroupDivergedException(context.GroupId, status.DivergedAt ?? status.Committed));
        else
            call.Result.TrySetResult(completion);
    }
}
