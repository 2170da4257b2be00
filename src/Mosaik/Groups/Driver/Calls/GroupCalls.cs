using Mosaik.Groups.Driver.Traces;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>Who waits for what in a group: the calls in line, those that have begun, and those that came too early.</summary>
/// <remarks>Used in turns of the group's loop, but for <see cref="Queue"/>.</remarks>
internal sealed class GroupCalls
{
    // As many as make a batch: they cost little, and each turn sends a message.
    private const int CallsPerTurn = 4096;

    private readonly GroupContext _context;
    private readonly HashSet<GroupCall> _open = [];
    private readonly List<GroupCall> _taken = [];
    private readonly EarlyQueries _early;
    private RaftCore _core;
    private readonly RepeatedCalls _repeated;
    private readonly FedCommands _fed = new();
    private readonly BatchPace _pace = new();

    // Open calls that a leader did not take before it handed over, in their order. The queue's capacity bounds their commands.
    private readonly List<GroupCall> _redirected = [];
    private Completion? _drained;
    private bool _isHeld;

    public GroupCalls(GroupContext context, RaftCore core)
    {
        (_context, _core) = (context, core);
        _repeated = new RepeatedCalls(core, isCommitFinal: context.CountsVoters);
        _early = new EarlyQueries(context.Options);
        Queue = new CallQueue(context.Options.CommandQueueCapacity, context.Loop.Wake);
    }

    /// <summary>Where handles put their calls.</summary>
    public CallQueue Queue { get; }

    private bool CanResubmit => _redirected.Count > 0 && !_core.HoldsCalls;

    /// <inheritdoc cref="RepeatedCalls.Attach"/>
    public void Attach(RaftCore core) => _repeated.Attach(_core = core);

    /// <summary>When calls are taken that are held back, or one has waited long enough.</summary>
    public TimeSpan NextDeadline(VoterPromotion promotion)
    {
        var next = _early.NextDeadline < _repeated.NextDeadline ? _early.NextDeadline : _repeated.NextDeadline;
        var opensAt = promotion.RenewedBy ?? _pace.OpensAt;
        return _isHeld && !_core.HoldsCalls && opensAt < next ? opensAt : next;
    }

    /// <summary>Begins a share of the calls in line.</summary>
    public void Begin(GroupDriver driver, bool isHeld, RaftEffects effects)
    {
        Invariant.Holds(_context.Loop.IsCurrent);
        if (CanResubmit)
            Resubmit(effects);
        _repeated.Advance(_context.Now, effects);
        Queue.Take(_taken, CallsPerTurn, isHeld);
        foreach (var call in _taken)
            call.Begin(driver);
        _taken.Clear();
        _early.Expire(_context.Now);
    }

    /// <summary>Whether the next calls with commands stay in line: what is under way comes first.</summary>
    public bool MustHold(RaftCore core, VoterPromotion promotion) => core.HoldsCalls || promotion.HoldsCalls(_context.Now)
        || (core.Role == RaftRole.Leader && !_pace.IsOpen(core.Committed.Index, _context.Now));

    /// <summary>Whether a call can be taken now.</summary>
    public bool HasWork(bool isHeld) => Queue.HasWork(_isHeld = isHeld) || _repeated.HasWork || CanResubmit;

    /// <summary>Completes at the end of the first turn after which no call waits, or in which the waiting calls cannot succeed.</summary>
    public Completion Drain() => _drained ??= new Completion(_context.Scheduler);

    /// <summary>The log of the leader has grown by a batch.</summary>
    public void OnBatch(LogIndex end) => _pace.OnBatch(end, _context.Now);

    /// <summary>The core has it from now on, and will say when it ends.</summary>
    public void Open(GroupCall call)
    {
        Invariant.Holds(_context.Loop.IsCurrent);
        _open.Add(call);
    }

    /// <summary>Hands commands to the core.</summary>
    public void Submit(CommandCall call, RaftEffects effects)
    {
        Open(call);
        if (call.Mode == SubmitMode.Execute)
            _context.Account.OnWriteBegun(call);
        if (call is ReplyCall<bool> { Repetition: not null } && _context.CountsVoters)
            _context.RecentReplies ??= new RecentReplies();
        if (call.Repetition is { } repetition)
            _repeated.Submit(repetition, _context.Now, effects);
        else
            SubmitOnce(call, effects);
    }

    /// <summary>The query has to wait until the node has been online.</summary>
    public void AddEarly(GroupCall query)
    {
        Invariant.Holds(_context.Loop.IsCurrent);
        _early.Add(query, _context.Now);
    }

    /// <summary>Ends the calls of which a turn knows how they end. The state that their callers look at is published before.</summary>
    public void Complete(RaftEffects batch, GroupDriver driver)
    {
        Invariant.Holds(_context.Loop.IsCurrent);
        Invariant.Holds(driver.Status.Current.Committed == batch.Status.Committed, "the status is published before the "
            + "calls of its batch complete");
        if (driver.Status.Current.Arrivals > 0)
            _early.Begin(driver);
        var (commands, bytes) = (0L, 0L);
        foreach (var completion in batch.Commands)
        {
            if (Complete(completion, batch.Status, driver.Traces) is not { } call)
                continue;
            commands += call.CommandCount;
            bytes += call.CommandBytes;
        }

        var settled = _fed.TakeSettled(batch.Status.Committed.Index, batch.Status.Leader, batch.Status.Term);
        commands += settled.Commands;
        bytes += settled.Bytes;
        if (commands > 0)
            Queue.Ended(commands, bytes);
        foreach (var completion in batch.Queries)
            Complete(completion, batch.Status);
        if (_drained is not null && ((_open.Count == 0 && Queue.IsEmpty) || !(_core.Online || _core.HoldsCalls) || batch.Status.Attendance.LacksQuorum))
            _drained.TrySetResult();
    }

    /// <summary>The group has ended.</summary>
    /// <param name="error">As in <see cref="CallQueue.Close"/>.</param>
    public void Fail(Func<OfflineOutcome?, Exception> error)
    {
        _drained?.TrySetResult();
        foreach (var call in _redirected)
            call.Fail(error(call.CommandCount > 0 ? OfflineOutcome.NotSubmitted : null));
        _redirected.Clear();
        foreach (var call in _taken)
            call.Fail(error(OutcomeOf(call))); // of those that had begun it is said once more, without effect
        foreach (var call in _open)
            call.Fail(error(OutcomeOf(call)));
        _open.Clear();
        _early.Fail(error(null));
    }

    /// <summary>What became of the commands of a call that the core had, or was about to get.</summary>
    private static OfflineOutcome? OutcomeOf(GroupCall call) => call switch
    {
        CommandCall { Repetition: { Phase: RepetitionPhase.Waiting } held } => held.Failure.Outcome,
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

    /// <returns>The call, if its commands are no longer under way.</returns>
    private CommandCall? Complete(in CommandCompletion completion, in RaftStatus status, GroupTraces traces)
    {
        var call = (CommandCall)completion.Token; // as submitted
        if (call.Repetition is { } repetition && !_repeated.TryEnd(repetition, completion, _context.Now))
            return null;
        if (call.Repetition is null && completion.Failure == CommandFailure.Redirected)
        {
            _redirected.Add(call);
            return null;
        }

        if (!_open.Remove(call))
            return null;
        call.ReleaseCommands();
        if (call is ReplyCall<bool> { Repetition: not null, Replies: null } unanswered && completion is { IsDone: true, Assigned: { } found }
            && _context.RecentReplies?.Find(found.Start.Value) is { } reply)
        {
            unanswered.Replies = [reply];
        }

        _context.Account.OnWriteEnded(call, completion.IsDone);
        if (call is { Mode: SubmitMode.Feed, Trace: { } trace } && completion is { IsDone: true, Assigned: { } fed })
            traces.Fed(trace, fed, status.Term);
        var isUnderWay = call.Mode == SubmitMode.Feed && completion.Assigned is { } range && range.End > status.Committed.Index;
        if (isUnderWay)
            _fed.Appended(completion.Assigned!.Value.End, call.CommandCount, call.CommandBytes); // as just seen
        call.Result.TrySetResult(completion);
        return isUnderWay ? null : call;
    }

    private void Complete(in QueryCompletion completion, in RaftStatus status)
    {
        var call = (StrongQueryCall)completion.Token; // as asked
        if (completion.Outcome == QueryOutcome.Redirected)
        {
            _redirected.Add(call);
            return;
        }

        if (!_open.Remove(call))
            return;
        if (completion.Outcome == QueryOutcome.Diverged)
            call.Fail(new GroupDivergedException(_context.GroupId, status.DivergedAt ?? status.Committed));
        else
            call.Result.TrySetResult(completion);
    }
}
