using System.Runtime.InteropServices;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Tracks this node's requests in flight: appended calls that are waiting to be committed, and forwarded calls and queries that are waiting
/// for the leader's response.
/// </summary>
/// <remarks>
/// Appended calls are ordered by log index, because a leader assigns indices in order, and calls from a new term are added only after all
/// earlier calls have completed. Forwarded calls all have the same timeout, so the oldest expires first. The timeout is extended while data
/// queued ahead of the call on the bond (the connection to the leader) is still being transferred.
/// </remarks>
internal sealed class PendingCalls(RandomSource random, IRaftMachine machine, bool isCommitFinal)
{
    // Ordered by index. The items before the head have completed.
    private readonly List<Execute> _appendedCalls = [];
    private int _head;
    private readonly Dictionary<ulong, Forwarded> _forwarded = [];
    private readonly Queue<(ulong Id, TimeSpan Deadline)> _commandDeadlines = new();
    private readonly Queue<(ulong Id, TimeSpan Deadline)> _queryDeadlines = new();
    private readonly DeadlineExtension _commandExtension = new();
    private readonly DeadlineExtension _queryExtension = new();
    private long _sent;

    public int Count => _appendedCalls.Count - _head + _forwarded.Count;

    /// <summary>When the next forwarded call or query times out.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            var commands = _commandExtension.Of(Head(_commandDeadlines));
            var queries = _queryExtension.Of(Head(_queryDeadlines));
            return commands < queries ? commands : queries;
        }
    }

    /// <summary>Adds a call that the leader has appended. The call succeeds when its last index is committed with the given term.</summary>
    public void AddAppended(object token, LogRange assigned, Term term) => _appendedCalls.Add(new Execute(token, assigned, term));

    /// <summary>Adds a call that is forwarded to the leader, and returns its request id.</summary>
    public ulong AddForward(object token, int count, SubmitMode mode, BondView bond, TimeSpan deadline)
    {
        var id = NewId();
        _forwarded.Add(id, new Forwarded(token, count, mode, IsQuery: false, bond.Number, ++_sent));
        _commandDeadlines.Enqueue((id, deadline));
        return id;
    }

    /// <summary>Adds a query that is forwarded to the leader, and returns its request id.</summary>
    public ulong AddQuery(object token, BondView bond, TimeSpan deadline)
    {
        var id = NewId();
        _forwarded.Add(id, new Forwarded(token, 0, SubmitMode.Execute, IsQuery: true, bond.Number, ++_sent));
        _queryDeadlines.Enqueue((id, deadline));
        return id;
    }

    /// <summary>The sequence number of a forwarded request in send order; null if no request with this id is pending.</summary>
    public long? SequenceOf(ulong id) => _forwarded.TryGetValue(id, out var call) ? call.Sequence : null;

    /// <summary>Extends the timeouts of forwarded commands after progress on their bond.</summary>
    /// <param name="bond">The bond that made progress.</param>
    /// <param name="sequence">
    /// The sequence number of the request that was just answered, or 0 for other progress. Only commands sent after it are extended.
    /// </param>
    /// <param name="until">The earliest time at which the commands may time out.</param>
    public void ExtendCommandDeadlines(BondView bond, long sequence, TimeSpan until) => ExtendDeadlines(_commandDeadlines, _commandExtension, bond, sequence, until);

    /// <summary>Like <see cref="ExtendCommandDeadlines"/>, for queries.</summary>
    public void ExtendQueryDeadlines(BondView bond, long sequence, TimeSpan until) => ExtendDeadlines(_queryDeadlines, _queryExtension, bond, sequence, until);

    /// <summary>Handles the leader's acknowledgement of a forwarded call. Returns false if the range does not match the call.</summary>
    public bool TryAcknowledge(ulong id, LogRange assigned, Term term, RaftEffects effects)
    {
        if (!_forwarded.TryGetValue(id, out var call) || call.IsQuery)
            return true;
        if (assigned.Count != (ulong)call.Count)
            return false;
        _forwarded.Remove(id);
        if (call.Mode == SubmitMode.Feed)
            effects.Commands.Add(new CommandCompletion(call.Token, null, assigned));
        else
            AddAppended(call.Token, assigned, term);
        return true;
    }

    public void Answer(ulong id, ReadOnlyMemory<byte> result, LogIndex position, RaftEffects effects)
    {
        if (_forwarded.TryGetValue(id, out var call) && call.IsQuery && _forwarded.Remove(id))
            effects.Queries.Add(new QueryCompletion(call.Token, QueryOutcome.Answered, result, position, null));
    }

    /// <summary>
    /// Returns the part of an index range that local calls are waiting for, or null. The result can also span commands from other nodes.
    /// </summary>
    public LogRange? AwaitedIn(ulong first, ulong last)
    {
        if (_head == _appendedCalls.Count)
            return null;
        var start = Math.Max(first, _appendedCalls[_head].Assigned.Start.Value);
        var end = Math.Min(last, _appendedCalls[^1].Assigned.End.Value);
        return start <= end ? LogRange.Of(start, end) : null;
    }

    /// <summary>Completes the calls whose last index is committed. A call fails if a different entry was committed at that index.</summary>
    public void Commit(ILogStore log, LogIndex committed, RaftEffects effects)
    {
        while (_head < _appendedCalls.Count && _appendedCalls[_head].Assigned.End <= committed)
        {
            var call = _appendedCalls[_head];
            var term = log.TermAt(call.Assigned.End);

            // The local entry at this index is from an older term and is about to be replaced by the leader's entry. Keep waiting.
            if (term is { } own && own < call.Term)
                break;
            _head++;
            if (term == call.Term)
                machine.DeliverReplies(call.Token, call.Assigned);

            // The call is known to be lost only if its first entry was replaced too. A new leader may have kept part of the batch, which
            // must not be retried.
            var isAbsent = term is not null && log.TermAt(call.Assigned.Start) is { } first && first != call.Term;
            var lost = isCommitFinal && isAbsent ? OfflineOutcome.Lost : OfflineOutcome.Unknown;
            CommandFailure? failure = term == call.Term ? null : new(lost, OfflineReason.Overwritten);
            effects.Commands.Add(new CommandCompletion(call.Token, failure, call.Assigned));
        }

        TrimCompleted();
    }

    /// <summary>
    /// Fails the calls whose entries are about to be truncated. Their outcome is unknown, because another member may still have the
    /// entries. A call whose entry has not been replicated to this node yet keeps waiting, because the truncation removes only an older
    /// entry at its index.
    /// </summary>
    public void Truncate(ulong at, ILogStore log, RaftEffects effects)
    {
        for (var i = _appendedCalls.Count - 1; i >= _head && _appendedCalls[i].Assigned.End.Value >= at; i--)
        {
            var call = _appendedCalls[i];
            if (log.TermAt(call.Assigned.End) != call.Term)
                continue;
            _appendedCalls.RemoveAt(i);
            effects.Commands.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.Overwritten), call.Assigned));
        }
    }

    /// <summary>
    /// Fails the calls whose indices are covered by an installed snapshot, because it is unknown whether the snapshot includes them. Later
    /// calls keep waiting, because their entries will be replicated again.
    /// </summary>
    public void Install(LogIndex snapshotIndex, RaftEffects effects)
    {
        for (; _head < _appendedCalls.Count && _appendedCalls[_head].Assigned.End <= snapshotIndex; _head++)
        {
            var call = _appendedCalls[_head];
            effects.Commands.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.Overwritten), call.Assigned));
        }

        TrimCompleted();
    }

    public void Expire(TimeSpan now, RaftEffects effects)
    {
        while (_commandDeadlines.TryPeek(out var oldest) && _commandExtension.Of(oldest.Deadline) <= now)
        {
            _commandDeadlines.Dequeue();
            if (_forwarded.Remove(oldest.Id, out var call))
                effects.Commands.Add(new CommandCompletion(
                    call.Token, new(OfflineOutcome.Unknown, OfflineReason.ForwardTimeout), null));
        }

        while (_queryDeadlines.TryPeek(out var oldest) && _queryExtension.Of(oldest.Deadline) <= now)
        {
            _queryDeadlines.Dequeue();
            if (_forwarded.Remove(oldest.Id, out var call))
                effects.Queries.Add(new QueryCompletion(call.Token, QueryOutcome.Offline, default, default, null));
        }
    }

    /// <summary>Fails all requests, because their outcome cannot be learned after a change of term, leader or role.</summary>
    public void FailAll(RaftEffects effects)
    {
        foreach (var call in CollectionsMarshal.AsSpan(_appendedCalls)[_head..])
            effects.Commands.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), call.Assigned));
        _appendedCalls.Clear();
        _head = 0;

        // Iterate over the queues instead of the dictionary, to fail the requests in the order in which they were sent.
        foreach ((var id, _) in _commandDeadlines)
        {
            if (_forwarded.Remove(id, out var call))
                effects.Commands.Add(new CommandCompletion(
                    call.Token, new(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), null));
        }

        foreach ((var id, _) in _queryDeadlines)
        {
            if (_forwarded.Remove(id, out var call))
                effects.Queries.Add(new QueryCompletion(call.Token, QueryOutcome.Offline, default, default, null));
        }

        _commandDeadlines.Clear();
        _queryDeadlines.Clear();
    }

    /// <summary>Completes the forwarded queries as redirected, so that they are sent to the next leader.</summary>
    public void RedirectQueries(RaftEffects effects)
    {
        while (_queryDeadlines.TryDequeue(out var next))
        {
            if (_forwarded.Remove(next.Id, out var call))
                effects.Queries.Add(QueryCompletion.Redirected(call.Token));
        }
    }

    /// <summary>
    /// Redirects the unacknowledged calls on a bond, in send order. The caller must have established that they are not in the log.
    /// </summary>
    public void RedirectCommands(BondView bond, RaftEffects effects)
    {
        foreach ((var id, _) in _commandDeadlines)
        {
            if (_forwarded.TryGetValue(id, out var call) && call.Bond == bond.Number && _forwarded.Remove(id))
                effects.Commands.Add(new CommandCompletion(call.Token, CommandFailure.Redirected, null));
        }
    }

    private static TimeSpan Head(Queue<(ulong Id, TimeSpan Deadline)> queue) =>
        queue.TryPeek(out var oldest) ? oldest.Deadline : TimeSpan.MaxValue;

    // Extends the deadlines only if the oldest pending request can still be answered. If a later request was answered first, or the request
    // was sent on a previous bond, it has been lost and must time out.
    private void ExtendDeadlines(Queue<(ulong Id, TimeSpan Deadline)> waiting, DeadlineExtension extension, BondView bond, long sequence, TimeSpan until)
    {
        for (; waiting.TryPeek(out var next); waiting.Dequeue())
        {
            if (!_forwarded.TryGetValue(next.Id, out var call))
                continue;
            if (call.Bond == bond.Number && call.Sequence > sequence)
                extension.Extend(until);
            return;
        }
    }

    private void TrimCompleted()
    {
        const int MinTrimCount = 1024;
        if (_head != _appendedCalls.Count && (_head < MinTrimCount || _head < _appendedCalls.Count / 2))
            return;
        _appendedCalls.RemoveRange(0, _head);
        _head = 0;
    }

    private ulong NewId()
    {
        ulong id;
        do
            id = random.NextUInt64();
        while (_forwarded.ContainsKey(id));
        return id;
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Execute(object Token, LogRange Assigned, Term Term);

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Forwarded(object Token, int Count, SubmitMode Mode, bool IsQuery, long Bond, long Sequence);
}

/// <summary>What the caller of a command waits for.</summary>
internal enum SubmitMode
{
    /// <summary>The command is committed and applied on this node.</summary>
    Execute,

    /// <summary>The leader has appended the command.</summary>
    Feed,
}
