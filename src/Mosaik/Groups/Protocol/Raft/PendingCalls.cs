using System.Runtime.InteropServices;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// Calls of this node that wait: executes for their entry, forwarded calls and queries for their answer.
/// </summary>
/// <remarks>
/// Executes are kept in the order of their indices: indices of one term are assigned in order, and no call of a later term
/// is added before those of the earlier term have ended. All forwarded calls wait equally long, so the oldest one is due first; none is
/// due while what is before it on the bond moves.
/// </remarks>
internal sealed class PendingCalls(RandomSource random, IRaftMachine machine, bool isCommitFinal)
{
    // Ascending; those before the head are done.
    private readonly List<Execute> _executes = [];
    private int _head;
    private readonly Dictionary<ulong, Forwarded> _forwarded = [];
    private readonly Queue<(ulong Id, TimeSpan Deadline)> _commandDeadlines = new();
    private readonly Queue<(ulong Id, TimeSpan Deadline)> _queryDeadlines = new();
    private readonly DeadlineExtension _commandGrace = new();
    private readonly DeadlineExtension _queryGrace = new();
    private long _sent;

    /// <summary>How many there are.</summary>
    public int Count => _executes.Count - _head + _forwarded.Count;

    /// <summary>When the next forwarded one is due.</summary>
    public TimeSpan NextDeadline
    {
        get
        {
            var commands = _commandGrace.Of(Head(_commandDeadlines));
            var queries = _queryGrace.Of(Head(_queryDeadlines));
            return commands < queries ? commands : queries;
        }
    }

    /// <summary>An execute that has its indices: it ends when the last of them is committed with the term.</summary>
    public void AddExecute(object token, LogRange assigned, Term term) => _executes.Add(new Execute(token, assigned, term));

    /// <summary>A call that was sent to the leader; the result is its request id.</summary>
    public ulong AddForward(object token, int count, SubmitMode mode, BondView bond, TimeSpan deadline)
    {
        var id = NewId();
        _forwarded.Add(id, new Forwarded(token, count, mode, IsQuery: false, bond.Number, ++_sent));
        _commandDeadlines.Enqueue((id, deadline));
        return id;
    }

    /// <summary>A query that was sent to the leader; the result is its request id.</summary>
    public ulong AddQuery(object token, BondView bond, TimeSpan deadline)
    {
        var id = NewId();
        _forwarded.Add(id, new Forwarded(token, 0, SubmitMode.Execute, IsQuery: true, bond.Number, ++_sent));
        _queryDeadlines.Enqueue((id, deadline));
        return id;
    }

    /// <summary>The place of a call among all that were sent; null = none with this id waits.</summary>
    public long? PlaceOf(ulong id) => _forwarded.TryGetValue(id, out var call) ? call.Place : null;

    /// <summary>Something has moved on a bond: the commands that were sent there behind it are not due before a time.</summary>
    /// <param name="bond">The bond.</param>
    /// <param name="place">That of the call that has moved; 0 = it was none.</param>
    /// <param name="until">The time.</param>
    public void PutOffCommands(BondView bond, long place, TimeSpan until) => PutOff(_commandDeadlines, _commandGrace, bond, place, until);

    /// <summary>The same for queries.</summary>
    public void PutOffQueries(BondView bond, long place, TimeSpan until) => PutOff(_queryDeadlines, _queryGrace, bond, place, until);

    /// <summary>The leader appended a forwarded call; false when its answer does not fit the call.</summary>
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
            AddExecute(call.Token, assigned, term);
        return true;
    }

    /// <summary>The leader answered a query.</summary>
    public void Answer(ulong id, ReadOnlyMemory<byte> result, LogIndex position, RaftEffects effects)
    {
        if (_forwarded.TryGetValue(id, out var call) && call.IsQuery && _forwarded.Remove(id))
            effects.Queries.Add(new QueryCompletion(call.Token, QueryOutcome.Answered, result, position, null));
    }

    /// <summary>
    /// The part of a range in which there are commands that somebody here waits for, and perhaps others between them.
    /// </summary>
    public LogRange? AwaitedIn(ulong first, ulong last)
    {
        if (_head == _executes.Count)
            return null;
        var start = Math.Max(first, _executes[_head].Assigned.Start.Value);
        var end = Math.Min(last, _executes[^1].Assigned.End.Value);
        return start <= end ? LogRange.Of(start, end) : null;
    }

    /// <summary>Ends the executes whose entries are committed, or are not theirs.</summary>
    public void Commit(ILogStore log, LogIndex committed, RaftEffects effects)
    {
        while (_head < _executes.Count && _executes[_head].Assigned.End <= committed)
        {
            var call = _executes[_head];
            var term = log.TermAt(call.Assigned.End);

            // What was committed there is of an older history, which is about to become the leader's.
            if (term is { } own && own < call.Term)
                break;
            _head++;
            if (term == call.Term)
                machine.Answer(call.Token, call.Assigned);

            // A new leader may have kept the first commands of a batch, which must then not be retried.
            var isAbsent = term is not null && log.TermAt(call.Assigned.Start) is { } first && first != call.Term;
            var lost = isCommitFinal && isAbsent ? OfflineOutcome.Lost : OfflineOutcome.Unknown;
            CommandFailure? failure = term == call.Term ? null : new(lost, OfflineReason.Overwritten);
            effects.Commands.Add(new CommandCompletion(call.Token, failure, call.Assigned));
        }

        DropDone();
    }

    /// <summary>
    /// Ends the executes whose entries are about to be removed. One whose entry has not arrived yet waits for it: what
    /// is removed in its place is of an older history. What goes here may be in the log of another member, and come back.
    /// </summary>
    public void Truncate(ulong at, ILogStore log, RaftEffects effects)
    {
        for (var i = _executes.Count - 1; i >= _head && _executes[i].Assigned.End.Value >= at; i--)
        {
            var call = _executes[i];
            if (log.TermAt(call.Assigned.End) != call.Term)
                continue;
            _executes.RemoveAt(i);
            effects.Commands.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.Overwritten), call.Assigned));
        }
    }

    /// <summary>
    /// A state was installed over entries up to an index: whether theirs are in it nobody can tell. Later ones arrive
    /// again.
    /// </summary>
    public void Install(LogIndex anchor, RaftEffects effects)
    {
        for (; _head < _executes.Count && _executes[_head].Assigned.End <= anchor; _head++)
        {
            var call = _executes[_head];
            effects.Commands.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.Overwritten), call.Assigned));
        }

        DropDone();
    }

    /// <summary>Ends what is due.</summary>
    public void Expire(TimeSpan now, RaftEffects effects)
    {
        while (_commandDeadlines.TryPeek(out var oldest) && _commandGrace.Of(oldest.Deadline) <= now)
        {
            _commandDeadlines.Dequeue();
            if (_forwarded.Remove(oldest.Id, out var call))
                effects.Commands.Add(new CommandCompletion(
                    call.Token, new(OfflineOutcome.Unknown, OfflineReason.ForwardTimeout), null));
        }

        while (_queryDeadlines.TryPeek(out var oldest) && _queryGrace.Of(oldest.Deadline) <= now)
        {
            _queryDeadlines.Dequeue();
            if (_forwarded.Remove(oldest.Id, out var call))
                effects.Queries.Add(new QueryCompletion(call.Token, QueryOutcome.Offline, default, default, null));
        }
    }

    /// <summary>Term, leader or role changed: nothing that waits can be told how it ends.</summary>
    public void FailAll(RaftEffects effects)
    {
        foreach (var call in CollectionsMarshal.AsSpan(_executes)[_head..])
            effects.Commands.Add(new CommandCompletion(
                call.Token, new(OfflineOutcome.Unknown, OfflineReason.LeadershipLost), call.Assigned));
        _executes.Clear();
        _head = 0;

        // In the order in which they were sent, not in that of a hash table.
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

    /// <summary>Ends the forwarded queries, so that they are asked of the next leader.</summary>
    public void RedirectQueries(RaftEffects effects)
    {
        while (_queryDeadlines.TryDequeue(out var next))
        {
            if (_forwarded.Remove(next.Id, out var call))
                effects.Queries.Add(QueryCompletion.Redirected(call.Token));
        }
    }

    /// <summary>Ends the unacknowledged calls that were sent on a bond, in their order. They are known not to be in the log.</summary>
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

    // A call that was overtaken, or sent on another bond, is lost: nothing that moves is before it.
    private void PutOff(Queue<(ulong Id, TimeSpan Deadline)> waiting, DeadlineExtension grace, BondView bond, long place, TimeSpan until)
    {
        for (; waiting.TryPeek(out var next); waiting.Dequeue())
        {
            if (!_forwarded.TryGetValue(next.Id, out var call))
                continue;
            if (call.Bond == bond.Number && call.Place > place)
                grace.Extend(until);
            return;
        }
    }

    private void DropDone()
    {
        const int Few = 1024;
        if (_head != _executes.Count && (_head < Few || _head < _executes.Count / 2))
            return;
        _executes.RemoveRange(0, _head);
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
    private readonly record struct Forwarded(object Token, int Count, SubmitMode Mode, bool IsQuery, long Bond, long Place);
}

/// <summary>What the caller of a command waits for.</summary>
internal enum SubmitMode
{
    /// <summary>That it is committed and applied here.</summary>
    Execute,

    /// <summary>That the leader has appended it.</summary>
    Feed,
}
