using System.Runtime.InteropServices;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Tracks this node's Raft requests until their outcome is known. A <i>call</i> submits one or more commands, and a <i>query</i> reads.
/// A follower's call is first <i>forwarded</i> to the leader. Once the leader has assigned log indices, the call is <i>appended</i> and
/// waits for the commit. The outcome is added to <see cref="RaftEffects"/> with the request's <i>token</i>, which identifies the caller.
/// </summary>
/// <remarks>
/// Appended calls are ordered by log index, because a leader assigns indices in order, and calls from a new term are added only after all
/// earlier calls have completed. Forwarded calls all have the same timeout, so the oldest expires first. The timeout is extended while data
/// queued ahead of the call on the bond (the connection to the leader) is still being transferred.
/// </remarks>
internal sealed class PendingCalls(RandomSource random, IRaftMachine machine, bool areCommitsIrreversible)
{
    // Ordered by index. The items before the head have completed.
    private readonly List<AppendedCall> _appendedCalls = [];
    private int _head;
    private readonly Dictionary<ulong, ForwardedRequest> _forwardedRequests = [];

    // In send order. These queues may still list requests that have completed.
    private readonly Queue<(ulong Id, TimeSpan Deadline)> _callDeadlines = new();
    private readonly Queue<(ulong Id, TimeSpan Deadline)> _queryDeadlines = new();

    // Each extension postpones all deadlines of its queue.
    private readonly DeadlineExtension _callDeadlineExtension = new();
    private readonly DeadlineExtension _queryDeadlineExtension = new();
    private long _lastSequence;

    public int Count => _appendedCalls.Count - _head + _forwardedRequests.Count;

    /// <summary>When the next forwarded call or query times out.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            var commands = _callDeadlineExtension.Apply(PeekDeadline(_callDeadlines));
            var queries = _queryDeadlineExtension.Apply(PeekDeadline(_queryDeadlines));
            return commands < queries ? commands : queries;
        }
    }

    /// <summary>Adds a call that the leader has appended. The call succeeds when its last index is committed with the given term.</summary>
    public void AddAppended(object token, LogRange assignedRange, Term term) => _appendedCalls.Add(new AppendedCall(token, assignedRange, term));

    /// <summary>Adds a call that is forwarded to the leader, and returns its request id.</summary>
    public ulong AddForwardedCall(object token, int count, SubmitMode mode, BondView bond, TimeSpan deadline)
    {
        var id = CreateRequestId();
        _forwardedRequests.Add(id, new ForwardedRequest(token, count, mode, IsQuery: false, bond.Number, ++_lastSequence));
        _callDeadlines.Enqueue((id, deadline));
        return id;
    }

    /// <summary>Adds a query that is forwarded to the leader while the local log ends at <paramref name="logEnd"/>. Returns its request id.</summary>
    public ulong AddForwardedQuery(object token, BondView bond, TimeSpan deadline, LogIndex logEnd)
    {
        var id = CreateRequestId();
        machine.OnQueryForwarded(token, bond.Peer);
        _forwardedRequests.Add(id, new ForwardedRequest(token, Count: 0, SubmitMode.WaitForCommit, IsQuery: true, bond.Number, ++_lastSequence, logEnd));
        _queryDeadlines.Enqueue((id, deadline));
        return id;
    }

    /// <summary>The sequence number of a forwarded request in send order; null if no request with this id is pending.</summary>
    public long? FindSequence(ulong id) => _forwardedRequests.TryGetValue(id, out var call) ? call.Sequence : null;

    /// <summary>Extends the timeouts of forwarded calls after progress on their bond.</summary>
    /// <param name="bond">The bond that made progress.</param>
    /// <param name="sequence">
    /// The sequence number of the request that was just answered, or 0 for other progress. Only calls sent after it are extended.
    /// </param>
    /// <param name="until">The earliest time at which the calls may time out.</param>
    public void ExtendCallDeadlines(BondView bond, long sequence, TimeSpan until) =>
        ExtendDeadlines(_callDeadlines, _callDeadlineExtension, bond, sequence, until);

    /// <summary>Like <see cref="ExtendCallDeadlines"/>, for queries.</summary>
    public void ExtendQueryDeadlines(BondView bond, long sequence, TimeSpan until) =>
        ExtendDeadlines(_queryDeadlines, _queryDeadlineExtension, bond, sequence, until);

    /// <summary>Extends the timeouts of forwarded queries if the oldest one was sent after entries that are not applied yet.</summary>
    public void ExtendQueriesBehind(LogIndex applied, TimeSpan until)
    {
        while (_queryDeadlines.TryPeek(out var oldest) && !_forwardedRequests.ContainsKey(oldest.Id))
            _queryDeadlines.Dequeue();
        if (_queryDeadlines.TryPeek(out var next) && _forwardedRequests[next.Id].LogEnd > applied)
            _queryDeadlineExtension.Extend(until);
    }

    /// <summary>Handles the leader's acknowledgement of a forwarded call. Returns false if the range does not match the call.</summary>
    public bool TryAcknowledge(ulong id, LogRange assignedRange, Term term, RaftEffects effects)
    {
        if (!_forwardedRequests.TryGetValue(id, out var call) || call.IsQuery)
            return true; // not an error, because the call may have timed out
        if (assignedRange.Count != (ulong)call.Count)
            return false;
        _forwardedRequests.Remove(id);
        if (call.Mode == SubmitMode.WaitForAppend)
            effects.CommandCompletions.Add(new CommandCompletion(call.Token, Failure: null, assignedRange));
        else
            AddAppended(call.Token, assignedRange, term);
        return true;
    }

    public void CompleteQuery(ulong id, QueryOutcome outcome, ReadOnlyMemory<byte> result, LogIndex position, RaftEffects effects)
    {
        if (_forwardedRequests.TryGetValue(id, out var call) && call.IsQuery && _forwardedRequests.Remove(id))
            effects.QueryCompletions.Add(new QueryCompletion(call.Token, outcome, result, position, Error: null));
    }

    /// <summary>
    /// Returns the part of an index range that local calls are waiting for, or null. The result can also span commands from other nodes.
    /// </summary>
    public LogRange? GetAwaitedRange(ulong first, ulong last)
    {
        if (_head == _appendedCalls.Count)
            return null;
        var start = Math.Max(first, _appendedCalls[_head].AssignedRange.Start.Value);
        var end = Math.Min(last, _appendedCalls[^1].AssignedRange.End.Value);
        return start <= end ? LogRange.FromBounds(start, end) : null;
    }

    /// <summary>Completes the calls whose last index is committed. A call fails if a different entry was committed at that index.</summary>
    public void CompleteCommitted(ILogStore log, LogIndex commitIndex, RaftEffects effects)
    {
        while (_head < _appendedCalls.Count && _appendedCalls[_head].AssignedRange.End <= commitIndex)
        {
            var call = _appendedCalls[_head];
            var term = log.TermAt(call.AssignedRange.End);

            // The local entry at this index is from an older term and is about to be replaced by the leader's entry. Keep waiting.
            if (term is { } localTerm && localTerm < call.Term)
                break;
            _head++;
            if (term == call.Term)
                machine.DeliverReplies(call.Token, call.AssignedRange);

            // If the terms differ, the call has failed. A new leader may still have kept the call's first commands, and a group that can
            // roll back commits may bring them back. Report Lost (safe to retry) only if neither is possible.
            var isFirstEntryReplaced = term is not null && log.TermAt(call.AssignedRange.Start) is { } first && first != call.Term;
            var outcome = areCommitsIrreversible && isFirstEntryReplaced ? OfflineOutcome.Lost : OfflineOutcome.Unknown;
            CommandFailure? failure = term == call.Term ? null : new(outcome, OfflineReason.Overwritten);
            effects.CommandCompletions.Add(new CommandCompletion(call.Token, failure, call.AssignedRange));
        }

        TrimCompleted();
    }

    /// <summary>
    /// Fails the calls whose entries are about to be truncated. Their outcome is unknown, because another member may still have the
    /// entries. A call whose entry has not been replicated to this node yet keeps waiting, because the truncation removes only an older
    /// entry at its index.
    /// </summary>
    public void FailTruncated(ulong fromIndex, ILogStore log, RaftEffects effects)
    {
        for (var i = _appendedCalls.Count - 1; i >= _head && _appendedCalls[i].AssignedRange.End.Value >= fromIndex; i--)
        {
            var call = _appendedCalls[i];
            if (log.TermAt(call.AssignedRange.End) != call.Term)
                continue;
            _appendedCalls.RemoveAt(i);
            effects.CommandCompletions.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.Overwritten), call.AssignedRange));
        }
    }

    /// <summary>
    /// Fails the calls whose indices are covered by an installed snapshot, because it is unknown whether the snapshot includes them. Later
    /// calls keep waiting, because their entries will be replicated again.
    /// </summary>
    public void OnSnapshotInstalled(LogIndex snapshotIndex, RaftEffects effects)
    {
        for (; _head < _appendedCalls.Count && _appendedCalls[_head].AssignedRange.End <= snapshotIndex; _head++)
        {
            var call = _appendedCalls[_head];
            effects.CommandCompletions.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.Overwritten), call.AssignedRange));
        }

        TrimCompleted();
    }

    public void FailExpired(TimeSpan now, RaftEffects effects)
    {
        while (_callDeadlines.TryPeek(out var oldest) && _callDeadlineExtension.Apply(oldest.Deadline) <= now)
        {
            _callDeadlines.Dequeue();
            if (_forwardedRequests.Remove(oldest.Id, out var call))
                effects.CommandCompletions.Add(new CommandCompletion(
                    call.Token, new(OfflineOutcome.Unknown, OfflineReason.ForwardTimeout), null));
        }

        while (_queryDeadlines.TryPeek(out var oldest) && _queryDeadlineExtension.Apply(oldest.Deadline) <= now)
        {
            _queryDeadlines.Dequeue();
            if (_forwardedRequests.Remove(oldest.Id, out var call))
                effects.QueryCompletions.Add(new QueryCompletion(call.Token, QueryOutcome.Offline, default, default, null));
        }
    }

    /// <summary>Fails all requests, because their outcome cannot be learned after a change of term, leader or role.</summary>
    public void FailAll(RaftEffects effects)
    {
        foreach (var call in CollectionsMarshal.AsSpan(_appendedCalls)[_head..])
            effects.CommandCompletions.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), call.AssignedRange));
        _appendedCalls.Clear();
        _head = 0;

        // Iterate over the queues instead of the dictionary, to fail the requests in the order in which they were sent.
        foreach ((var id, _) in _callDeadlines)
        {
            if (_forwardedRequests.Remove(id, out var call))
                effects.CommandCompletions.Add(new CommandCompletion(
                    call.Token, new(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), null));
        }

        foreach ((var id, _) in _queryDeadlines)
        {
            if (_forwardedRequests.Remove(id, out var call))
                effects.QueryCompletions.Add(new QueryCompletion(call.Token, QueryOutcome.Offline, default, default, null));
        }

        _callDeadlines.Clear();
        _queryDeadlines.Clear();
    }

    /// <summary>Completes the forwarded queries as redirected, so that they are sent to the next leader.</summary>
    public void RedirectQueries(RaftEffects effects)
    {
        while (_queryDeadlines.TryDequeue(out var next))
        {
            if (_forwardedRequests.Remove(next.Id, out var call))
                effects.QueryCompletions.Add(QueryCompletion.Redirected(call.Token));
        }
    }

    /// <summary>
    /// Like <see cref="RedirectQueries"/>, for the unacknowledged calls on a bond, in send order. They must be known not to be in the log.
    /// </summary>
    public void RedirectCalls(BondView bond, RaftEffects effects)
    {
        foreach ((var id, _) in _callDeadlines)
        {
            if (_forwardedRequests.TryGetValue(id, out var call) && call.BondNumber == bond.Number && _forwardedRequests.Remove(id))
                effects.CommandCompletions.Add(new CommandCompletion(call.Token, CommandFailure.Redirected, AssignedRange: null));
        }
    }

    private static TimeSpan PeekDeadline(Queue<(ulong Id, TimeSpan Deadline)> queue) =>
        queue.TryPeek(out var oldest) ? oldest.Deadline : TimeSpan.MaxValue;

    // Extends the deadlines only if the oldest pending request can still be answered. If a later request was answered first, or the request
    // was sent on a previous bond, it has been lost and must time out.
    private void ExtendDeadlines(
        Queue<(ulong Id, TimeSpan Deadline)> deadlines, DeadlineExtension extension, BondView bond, long sequence, TimeSpan until)
    {
        while (deadlines.TryPeek(out var next))
        {
            if (!_forwardedRequests.TryGetValue(next.Id, out var call))
            {
                deadlines.Dequeue(); // this request has already completed
                continue;
            }

            if (call.BondNumber == bond.Number && call.Sequence > sequence)
                extension.Extend(until);
            return;
        }
    }

    // Removing from the front shifts the list, so wait until all calls, or many and at least half of them, have completed.
    private void TrimCompleted()
    {
        const int MinTrimCount = 1024;
        if (_head != _appendedCalls.Count && (_head < MinTrimCount || _head < _appendedCalls.Count / 2))
            return;
        _appendedCalls.RemoveRange(0, _head);
        _head = 0;
    }

    private ulong CreateRequestId()
    {
        ulong id;
        do
            id = random.NextUInt64();
        while (_forwardedRequests.ContainsKey(id));
        return id;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct AppendedCall(object Token, LogRange AssignedRange, Term Term);

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct ForwardedRequest(
        object Token, int Count, SubmitMode Mode, bool IsQuery, long BondNumber, long Sequence, LogIndex LogEnd = default);
}

/// <summary>What the caller of a command waits for.</summary>
internal enum SubmitMode
{
    /// <summary>The command is committed and applied on this node.</summary>
    WaitForCommit,

    /// <summary>The leader has appended the command.</summary>
    WaitForAppend,
}
