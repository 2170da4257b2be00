using Mosaik.Groups.Protocol.Raft;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Groups.Protocol.Calls;

/// <summary>
/// When a leader fails, this node's writes and strong queries (leader reads) get no answer. This class holds those calls and, where it is safe,
/// resubmits them to the next leader (docs/protocol/groups.md#writes-during-a-failover). It performs no I/O.
/// </summary>
/// <remarks>
/// <para>Suppose that the leader fails after this node has sent "x = 1". The write is <i>in doubt</i>: it may have been executed, and a retry could
/// then overwrite another client's "x = 2". Under <see cref="RetryPolicy.IfNotExecuted"/>, this class therefore searches the log entries that
/// survived the leader change. If the write is at the index that the old leader assigned, it succeeds once committed. If it is provably absent, it is
/// resubmitted. Otherwise, it fails with an unknown outcome. Queries and <see cref="RetryPolicy.Idempotent"/> writes need no such search.</para>
/// <para>To keep the order, new writes queue behind waiting ones. An IfNotExecuted write is not retried if a later one may have been executed.</para>
/// <para><c>GroupCalls</c> passes writes to <see cref="Submit"/>, their outcomes to <see cref="TryComplete"/>, and unanswered queries to
/// <see cref="TryRetryQuery"/>. It calls <see cref="Advance"/> when <see cref="HasWork"/> is true and at <see cref="NextDeadline"/>.
/// Like the Raft core, this class reports the calls that it completes by adding them to <see cref="RaftEffects"/>.</para>
/// </remarks>
/// <param name="core">The Raft core.</param>
/// <param name="isCommitFinal">
/// True in Majority mode (standard Raft). False in Available mode, where both sides of a partition commit, and one is later rolled back.
/// </param>
/// <param name="resubmitLimit">The maximum number of commands and bytes to resubmit at a time.</param>
internal sealed class CallRetrier(RaftCore core, bool isCommitFinal, (int Commands, long Bytes) resubmitLimit)
{
    // The minimum limits the cost of scanning all waiting calls. The maximum limits how long an abandoned (canceled) call stays queued.
    private static readonly TimeSpan MinCheckInterval = TimeSpan.FromMilliseconds(50), MaxCheckInterval = TimeSpan.FromSeconds(1);

    private readonly List<RetriedCall> _waitingWrites = [], _waitingQueries = [];
    private RaftCore _core = core;
    private long _lastSequenceNumber;

    // The sequence number of the latest write that was or may have been executed. Retrying an earlier write would reorder the two.
    private long _lastExecutedNumber;

    // The number of writes that the Raft core has yet to complete. All of them were passed to the core in _submissionTerm.
    private int _inFlightCount;
    private Term _submissionTerm;
    private int _inDoubtCount;
    private bool _hasCallWithoutTimeout;
    private TimeSpan _inDoubtSince;

    // When a write first had to wait; null again after any write succeeds. A write's timeout starts no earlier than this, so time spent
    // behind successful writes does not count.
    private TimeSpan? _stalledSince;

    /// <summary>When the waiting calls have to be checked for timeouts, or MaxValue if no call is waiting.</summary>
    public TimeSpan NextDeadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>No timeout starts before this time. It advances while a starting node waits for its peers, so that early calls do not fail.</summary>
    public TimeSpan TimeoutsStartAt { get; set; }

    /// <summary>Whether waiting calls can be submitted again.</summary>
    public bool HasWork => CanResumeWrites || (_waitingQueries.Count > 0 && CanSendToLeader);

    /// <summary>
    /// Whether a write without a timeout is waiting for a leader, for more voters, or for a sealed (read-only) group to accept writes again. Such
    /// writes could fill the bounded call queue and block all other callers, so <c>GroupCalls</c> lifts the queue's limits.
    /// </summary>
    public bool WaitsIndefinitely => _hasCallWithoutTimeout && (_core.Leader is null || _core.HasTooFewVotersForWrites || _core.IsSealed || _core.IsHeld);

    private bool CanSendToLeader => _core.IsOnline && !_core.ShouldPauseCalls && !_core.IsHeld;

    private bool CanResumeWrites => _waitingWrites.Count > 0 && _inFlightCount == 0 && IsGroupReadyForRetries && CanDecideInDoubtCalls;

    private bool IsGroupReadyForRetries => !_core.IsSealed && CanSendToLeader && HasAppliedEarlierTerms;

    // In-doubt calls wait until the next leader's log can be searched, or until the old leader turns out to be alive, in which case they fail.
    private bool CanDecideInDoubtCalls => _inDoubtCount == 0 || IsSameLeaderAlive || _core.FindSurvivingEntries(_submissionTerm) is not null;

    // With GroupOptions.RepeatableCalls, the group skips a retry only while it remembers the call's id. So first apply the old leaders' entries,
    // which shows whether a retry is needed at all. In Raft, they are all applied once an entry of the current term is.
    private bool HasAppliedEarlierTerms => !isCommitFinal || _core.Committed.Term == _core.Term;

    // Whether the leader that received the in-doubt calls is still active. It may yet append them, so their outcome cannot be determined.
    private bool IsSameLeaderAlive => _core.Term == _submissionTerm && _core.LastLeaderContactAt > _inDoubtSince;

    /// <summary>Switches to a new Raft core. The previous core must already have failed all its calls.</summary>
    /// <remarks>With <paramref name="keepsHistory"/>, the new core continues the same log, in which the in-doubt calls can be looked up.</remarks>
    public void Attach(RaftCore next, RaftEffects effects, bool keepsHistory = false)
    {
        if (keepsHistory)
        {
            _core = next;
            return;
        }

        // Fail the in-doubt calls. The new core may have an unrelated log, so their outcome can no longer be determined.
        foreach (var call in _waitingWrites.Where(static call => call.Phase == RetryPhase.InDoubt))
            Complete(call, call.Failure, effects);

        // A write that waited at the barrier of a restore may depend on discarded data. A session has no timeout, and rebuilds its batch itself.
        foreach (var call in _waitingWrites.Where(call => _core.IsHeld && call.Phase == RetryPhase.Waiting && call.Deadline != TimeSpan.MaxValue))
            Complete(call, call.Failure, effects);
        _waitingWrites.RemoveAll(static call => call.Phase == RetryPhase.Completed);
        _inDoubtCount = 0;
        _core = next;
    }

    /// <summary>Submits the commands of a new call, or queues them after the calls that are waiting.</summary>
    public void Submit(RetriedCall call, TimeSpan now, RaftEffects effects)
    {
        call.SequenceNumber = ++_lastSequenceNumber;
        if (_core.IsSealed)
            call.Failure = call.Failure with { Reason = OfflineReason.MigrationPending };
        if (_waitingWrites.Count > 0 || (_inFlightCount > 0 && _core.Term != _submissionTerm))
            EnqueueWrite(call, now);
        else
            Send(call, now, effects);
    }

    /// <summary>Handles an attempt's outcome. Returns false if the write was queued again, so its caller must not be notified yet.</summary>
    public bool TryComplete(RetriedCall call, in CommandCompletion completion, TimeSpan now)
    {
        if (call.Phase == RetryPhase.Completed)
            return true; // the completion came from this class, not from the core
        _inFlightCount--;
        if (completion.Failure is not { } failure)
        {
            call.Phase = RetryPhase.Completed;
            _lastExecutedNumber = Math.Max(_lastExecutedNumber, call.SequenceNumber);
            _stalledSince = null;
            return true;
        }

        // If an earlier attempt may have been executed, the outcome stays unknown however this attempt failed.
        call.Failure = call.Failure.Outcome == OfflineOutcome.Unknown ? failure with { Outcome = OfflineOutcome.Unknown } : failure;
        call.WasSent |= failure.Outcome != OfflineOutcome.NotSubmitted;
        call.AssignedRange = completion.AssignedRange;
        call.Phase = RetryPhase.Waiting;
        if (failure.Outcome == OfflineOutcome.Unknown && call.Policy == RetryPolicy.IfNotExecuted)
        {
            call.Phase = RetryPhase.InDoubt;
            _inDoubtCount++;
            _inDoubtSince = now;
        }

        EnqueueWrite(call, now);
        if (CannotRetry(call))
            NextDeadline = now; // the next Advance fails the call
        return false;
    }

    /// <summary>Queues an unanswered strong query for a retry. Returns false if the query has timed out or was canceled.</summary>
    public bool TryRetryQuery(RetriedCall query, TimeSpan now)
    {
        if (now >= query.Deadline || query.IsAbandoned)
            return false;
        EnqueueForRetry(_waitingQueries, query, stalledSince: TimeSpan.Zero, now); // a query's timeout runs from the time of the call
        return true;
    }

    /// <summary>Resubmits the waiting calls if possible, and fails the calls that have timed out.</summary>
    public void Advance(TimeSpan now, RaftEffects effects)
    {
        if (NextDeadline == TimeSpan.MaxValue)
            return; // no call is waiting
        if (CanResumeWrites)
            ResumeWrites(now, effects);
        if (NextDeadline <= now)
            FailExpiredCalls(now, effects);
        if (CanSendToLeader || _core.State == RaftState.Diverged) // a core whose state has diverged from the group's fails the queries
        {
            foreach (var query in _waitingQueries)
                _core.Query(query.Token, query.Payload[0], isStrong: true, now, effects);
            _waitingQueries.Clear();
        }

        _hasCallWithoutTimeout &= _waitingWrites.Count > 0;
        if (_waitingWrites.Count + _waitingQueries.Count == 0)
            NextDeadline = TimeSpan.MaxValue;
        Invariant.Holds(_inFlightCount >= 0 && _inDoubtCount >= 0 && _inDoubtCount <= _waitingWrites.Count);
    }

    // A canceled (abandoned) write is kept while it is in doubt. Suppose that writes 1 and 2 are in doubt, and 2 is canceled. Failing 2 now would
    // count it as possibly executed, which forbids retrying 1. The log search may yet prove that neither was executed.
    private static bool CannotRetry(RetriedCall call) =>
        (call.IsAbandoned && call.Phase != RetryPhase.InDoubt)
        || call.Failure.Reason is OfflineReason.Diverged or OfflineReason.TooLarge or OfflineReason.UpgradePending;

    private void Send(RetriedCall call, TimeSpan now, RaftEffects effects)
    {
        // Record where to start searching if this attempt ends in doubt: the leader can only append it after the current commit index. In
        // Available mode, an offline member's commits may yet be rolled back, so the search must start at 0.
        call.IndexLowerBound = Math.Min(call.IndexLowerBound, isCommitFinal || _core.IsOnline ? _core.Committed.Index.Value : 0);
        call.Term = _core.Term;
        call.OnSubmitting();
        OnSubmitted(call);
        _core.Submit(call.Token, call.Payload, SubmitMode.WaitForCommit, now, effects);
    }

    private void OnSubmitted(RetriedCall call)
    {
        call.Phase = RetryPhase.Submitted;
        _inFlightCount++;
        _submissionTerm = _core.Term;
    }

    private void EnqueueWrite(RetriedCall call, TimeSpan now)
    {
        _stalledSince ??= now;
        EnqueueForRetry(_waitingWrites, call, _stalledSince.Value, now);
    }

    private void EnqueueForRetry(List<RetriedCall> queue, RetriedCall call, TimeSpan stalledSince, TimeSpan now)
    {
        call.StartWaiting(stalledSince);
        queue.Add(call);
        _hasCallWithoutTimeout |= queue == _waitingWrites && call.Deadline == TimeSpan.MaxValue;
        NextDeadline = Min(NextDeadline, Min(call.Deadline, now + MaxCheckInterval));
    }

    // First decides the in-doubt calls, then resubmits the waiting calls in their original order, up to the resubmit limit.
    private void ResumeWrites(TimeSpan now, RaftEffects effects)
    {
        _waitingWrites.Sort(static (left, right) => left.SequenceNumber.CompareTo(right.SequenceNumber));
        var survivingEntries = _core.FindSurvivingEntries(_submissionTerm);
        var lastExecuted = _lastExecutedNumber;
        foreach (var call in _waitingWrites)
        {
            if (call.Phase == RetryPhase.InDoubt && !TryRequeueInDoubtCall(call, survivingEntries, effects))
                lastExecuted = Math.Max(lastExecuted, call.SequenceNumber); // the call was or may have been executed
        }

        var (commands, bytes) = (0L, 0L);
        foreach (var call in _waitingWrites.Where(static call => call.Phase == RetryPhase.Waiting))
        {
            call.RebuildPayload(); // a batch omits its canceled operations; this can clear IsAbandoned, so it must precede CannotRetry
            commands += call.Payload.Length;
            foreach (var command in call.Payload)
                bytes += command.Length;
            if (_inFlightCount > 0 && (commands > resubmitLimit.Commands || bytes > resubmitLimit.Bytes))
                break;
            var wouldBeReordered = call.SequenceNumber < lastExecuted && call.Policy == RetryPolicy.IfNotExecuted;
            if (call.GetRetryBlocker?.Invoke() is { } reason)
                Complete(call, call.Failure with { Reason = reason }, effects);
            else if (wouldBeReordered || CannotRetry(call) || (call.WasSent && now >= call.Deadline))
                Complete(call, call.Failure, effects);
            else
                Send(call, now, effects);
        }

        _waitingWrites.RemoveAll(static call => call.Phase != RetryPhase.Waiting);
        _inDoubtCount = 0;
    }

    /// <summary>
    /// Returns true if an in-doubt call is provably not in the log, and marks it as waiting. Otherwise, completes the call or passes it to
    /// the core to await its commit.
    /// </summary>
    private bool TryRequeueInDoubtCall(RetriedCall call, EntrySearch? survivingEntries, RaftEffects effects)
    {
        // A call's commands are contiguous in the log. If the last command is present, all are. If the first command is absent, all are.
        if (call.AssignedRange is { } assignedRange && survivingEntries is not null
            && survivingEntries.ContainsCommand(new LogCursor(call.Term, assignedRange.End), call.Payload[^1]))
        {
            if (assignedRange.End <= _core.Committed.Index)
            {
                Complete(call, failure: null, effects);
                return false;
            }

            OnSubmitted(call);
            _core.TrackAppendedCall(call.Token, assignedRange, call.Term);
            return false;
        }

        // In Available mode, a write that is absent here may exist across a partition. After the merge, a retried cumulative command (such as a
        // list append) would then have been applied twice. In either mode, a match by bytes alone leaves the outcome unknown, because another
        // member may have sent an identical command.
        var couldApplyTwice = call.IsCumulative && !isCommitFinal;
        if (couldApplyTwice || survivingEntries is null || !survivingEntries.IsAbsent(new LogIndex(call.IndexLowerBound), call.Payload[0]))
        {
            Complete(call, call.Failure, effects);
            return false;
        }

        call.Phase = RetryPhase.Waiting;
        call.AssignedRange = null;
        if (isCommitFinal)
            call.Failure = call.Failure with { Outcome = OfflineOutcome.Lost }; // no longer unknown: the attempt was not executed
        return true;
    }

    private void FailExpiredCalls(TimeSpan now, RaftEffects effects)
    {
        foreach (var call in _waitingWrites.Concat(_waitingQueries))
            call.ExtendDeadline(TimeoutsStartAt);
        var next = now + MaxCheckInterval;
        var isDiverged = _core.State == RaftState.Diverged;
        foreach (var call in _waitingWrites.Where(call => isDiverged || MustFail(call)))
        {
            if (call.Phase == RetryPhase.InDoubt)
                _inDoubtCount--;
            Complete(call, isDiverged ? call.Failure with { Reason = OfflineReason.Diverged } : call.Failure, effects);
        }

        foreach (var query in _waitingQueries.Where(MustFail))
        {
            query.Phase = RetryPhase.Completed;
            effects.QueryCompletions.Add(new QueryCompletion(query.Token, QueryOutcome.Offline, default, default, null));
        }

        _waitingWrites.RemoveAll(static call => call.Phase == RetryPhase.Completed);
        _waitingQueries.RemoveAll(static call => call.Phase == RetryPhase.Completed);
        foreach (var call in _waitingWrites.Concat(_waitingQueries))
            next = Min(next, call.Deadline);
        NextDeadline = Max(next, now + MinCheckInterval);

        bool MustFail(RetriedCall call) => now >= call.Deadline || CannotRetry(call);
    }

    private void Complete(RetriedCall call, CommandFailure? failure, RaftEffects effects)
    {
        call.Phase = RetryPhase.Completed;
        if (failure is null or { Outcome: OfflineOutcome.Unknown })
            _lastExecutedNumber = Math.Max(_lastExecutedNumber, call.SequenceNumber);
        effects.CommandCompletions.Add(new CommandCompletion(call.Token, failure, call.AssignedRange));
    }
}
