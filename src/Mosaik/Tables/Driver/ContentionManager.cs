using Mosaik.Collections.Protocol;
using Mosaik.Groups.Driver;
using Mosaik.Postcard;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

/// <summary>
/// Reduces wasted retries and starvation among optimistic transactions on a hot key. It only delays transactions, and never changes their
/// results.
/// </summary>
/// <remarks>
/// <para>Each attempt of a transaction produces a <see cref="Proposal"/>: its writes, and one <see cref="ReadCondition"/> per key or range
/// that it has read. The replica rejects the proposal as a conflict if any of those keys has changed.</para>
/// <para>Within a node, transactions that have conflicted on a key wait in that key's queue. The transaction at the front retries, and may
/// commit the transactions behind it in the same round trip. Transactions that commit together in this way are called a chain.</para>
/// <para>Across nodes, the leader would always win, because it sees each commit first. Every node therefore watches the log for starving
/// transactions, which were rejected repeatedly. A local transaction with fewer conflicts pauses before it writes a key that a starving
/// transaction has read, and the <see cref="TableWriter"/> pauses plain writes. The pause ends when the starving transaction has finished, or after a time limit.</para>
/// <para>If most retries of a database still conflict, its nodes take turns instead of racing.</para>
/// </remarks>
internal sealed partial class ContentionManager(TableDriver driver, GroupsContext context, bool isDatabase)
{
    private const int MaxStarvingTransactions = 16;

    private static readonly TimeSpan MinPause = TimeSpan.FromMilliseconds(1), MaxPause = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<byte[], LinkedList<Waiter>> _queues = new(EncodedKeyComparer.Instance);
    private readonly List<StarvingTransaction> _starvingTransactions = [];
    private readonly List<StarvingTransaction> _finishedTransactions = []; // used only on the group's event loop

    // The inserts of all nodes share a sequence's row, so a database gives followers their turn sooner.
    private int StarvationThreshold => isDatabase ? 2 : 3;

    // A follower's retry needs two of the leader's round trips, so a pause of only two round trips often expires too early.
    private int ExtraRoundTrips => isDatabase ? 1 : 0;

    /// <summary>Called when the replica rejects any node's transaction. A starving one gets priority for one round trip per conflict.</summary>
    public void OnTransactionRejected(ulong session, EncodedProposal proposal, EncodedCondition failedRead, TimeSpan roundTrip)
    {
        var conflictCount = proposal.PriorConflictCount;
        if (isDatabase)
        {
            lock (_lock)
            {
                if (_activation.IsActive || conflictCount > 0)
                    _hotRows.Add(failedRead.From);
            }
        }

        if (conflictCount < StarvationThreshold)
            return;

        var reads = new ProtectedReads(proposal, failedRead, isDatabase);
        var pause = Math.Min(Math.Clamp(roundTrip.Ticks, MinPause.Ticks, MaxPause.Ticks) * (conflictCount + ExtraRoundTrips), MaxPause.Ticks);
        lock (_lock)
        {
            if (_starvingTransactions.Count == MaxStarvingTransactions)
                _starvingTransactions.RemoveAt(0);
            _starvingTransactions.Add(new(session, reads, conflictCount, context.Now + new TimeSpan(pause)));
        }
    }

    /// <summary>Called when the replica has applied or refused a retry. Transactions have no ids, so a session and a key identify one.</summary>
    public void OnRetryFinished(ulong session, EncodedProposal proposal)
    {
        lock (_lock)
        {
            foreach (var other in _starvingTransactions)
            {
                if (other.Session == session && other.Conflicts < proposal.PriorConflictCount && HasRead(proposal, other.Reads.FailedRead))
                    _finishedTransactions.Add(other);
            }
        }
    }

    /// <summary>Ends the pauses for finished transactions. An attempt that started before their writes were published would conflict.</summary>
    public void OnStatePublished()
    {
        foreach (var transaction in _finishedTransactions)
        {
            lock (_lock)
                _starvingTransactions.Remove(transaction);
            transaction.Finish();
        }

        _finishedTransactions.Clear();
        AdvanceTurns();
    }

    /// <summary>
    /// Returns a key on which a transaction should yield to other transactions, and the pause, if any. Returns null if the transaction can
    /// be submitted now. A transaction that has read nothing pauses in the writer. <paramref name="waiter"/> is the result of <see cref="JoinQueue"/>, if any.
    /// </summary>
    public (byte[] Key, Pause? Pause)? FindContendedKey(TableState state, Proposal proposal, Waiter? waiter)
    {
        lock (_lock)
        {
            if (waiter is null && _activation.IsActive && proposal.Writes.Length > 0 && _hotRows.AreReadBy(proposal))
                return (proposal.Conditions[0].From, null);
            if (_queues.Count + _starvingTransactions.Count == 0 || proposal.Conditions.Length == 0)
                return null;
            var now = context.Now;
            RemoveExpired(now);
            foreach (var write in proposal.Writes)
            {
                if (waiter is null && _queues.ContainsKey(write.SortKey))
                    return (write.SortKey, null); // no pause, but do not overtake the key's queue
                if (FindStarvingTransaction(state, write, GetPriority(waiter, proposal.Conflicts)) is not { } starving)
                    continue;
                var end = new Signal(context.Scheduler, context.TimeProvider);
                starving.Notify(end);
                return (write.SortKey, new Pause(end, starving.Until - now));
            }

            return null;
        }
    }

    /// <summary>Whether a transaction must stay out of the chain of <paramref name="head"/>, because it would make a starving transaction conflict.</summary>
    public bool DisturbsStarvingTransaction(TableState state, Proposal proposal, Waiter head, uint headConflicts)
    {
        lock (_lock)
        {
            foreach (var write in _starvingTransactions.Count == 0 ? [] : proposal.Writes)
            {
                if (FindStarvingTransaction(state, write, GetPriority(head, headConflicts)) is not null)
                    return true;
            }

            return false;
        }
    }

    /// <summary>Returns the reason for which a call that is no retry should pause, or null. <paramref name="end"/> is set when the pause ends.</summary>
    public PauseCause? FindPauseCause(TableState state, Proposal proposal, Signal end)
    {
        lock (_lock)
        {
            if (proposal.Writes.Length == 0)
                return null;
            _hotRows.OnColdCall();
            if (_deferral is not null)
                return _deferral.Notify(end);
            if (_starvingTransactions.Count == 0)
                return null;
            RemoveExpired(context.Now);
            foreach (var write in proposal.Writes)
            {
                if (FindStarvingTransaction(state, write, proposal.Conflicts) is { } starving)
                    return starving.Notify(end);
            }

            return null;
        }
    }

    /// <summary>
    /// Adds a transaction to a key's queue. The caller awaits <see cref="Waiter.Turn"/>, where null means "retry now", and must call
    /// <see cref="LeaveQueue"/> afterwards. A transaction joins at most one queue, which rules out deadlocks.
    /// </summary>
    public Waiter JoinQueue(byte[] key, Func<RowOverlay, Proposal?> attempt, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (!_queues.TryGetValue(key, out var queue))
                _queues[key] = queue = [];
            var waiter = new Waiter(key, attempt, context.Scheduler, cancellationToken);
            queue.AddLast(waiter.Node);
            if (queue.Count == 1)
                waiter.Turn.TrySetResult(null);
            return waiter;
        }
    }

    /// <summary>Returns the waiting transactions that could be chained to the first transaction in a queue.</summary>
    public Waiter[] GetChainCandidates(Waiter first)
    {
        lock (_lock)
            return [.. _queues[first.Key].Where(static waiter => !waiter.Turn.IsCompleted).Take(TransactionChain.MaxTransactions - 1)];
    }

    /// <summary>
    /// Keeps a transaction in its queue until <see cref="LeaveQueue"/> has been called one more time. A chain uses this to block the queue until
    /// its outcome is known, even if its first caller cancels.
    /// </summary>
    public void Retain(Waiter waiter)
    {
        lock (_lock)
            waiter.ReferenceCount++;
    }

    public void LeaveQueue(Waiter waiter)
    {
        lock (_lock)
        {
            if (--waiter.ReferenceCount > 0)
                return;
            EndDeferral(waiter);
            var queue = _queues[waiter.Key];
            queue.Remove(waiter.Node);
            if (queue.First is { } next)
                next.Value.Turn.TrySetResult(null);
            else
                _queues.Remove(waiter.Key);
        }

        if (waiter.TakesTurns)
            PassUnusedTurn();
    }

    private static bool HasRead(EncodedProposal proposal, ReadCondition condition)
    {
        for (var reader = new PostcardReader(proposal.Conditions); !reader.IsAtEnd;)
        {
            if (new EncodedCondition(ref reader).From.SequenceEqual(condition.From))
                return true;
        }

        return false;
    }

    // The transactions that take turns must not pause for each other, because a starving one waits for the end of the pausing one's turn.
    private uint GetPriority(Waiter? waiter, uint conflicts) => waiter is { TakesTurns: true } && _activation.IsActive ? TurnOrder.MaxConflicts : conflicts;

    private void RemoveExpired(TimeSpan now)
    {
        for (var i = _starvingTransactions.Count - 1; i >= 0; i--)
        {
            if (_starvingTransactions[i].Until <= now)
                _starvingTransactions.RemoveAt(i);
        }
    }

    private StarvingTransaction? FindStarvingTransaction(TableState state, RowWrite write, uint conflicts)
    {
        for (var i = _starvingTransactions.Count - 1; i >= 0; i--)
        {
            if (_starvingTransactions[i] is var other && other.Conflicts > conflicts && other.Reads.AreInvalidatedBy(write, state))
                return other;
        }

        return null;
    }

    /// <summary>A wait for a starving transaction. The limit applies if that transaction is never retried.</summary>
    internal readonly record struct Pause(Signal End, TimeSpan Limit);

    /// <summary>Transactions for which other calls pause, until those transactions have finished or a time has come.</summary>
    internal class PauseCause(TimeSpan until)
    {
        private List<Signal>? _pauses; // the signals of the local transactions that pause, and of the writer
        private volatile bool _isFinished;

        public TimeSpan Until => until;

        public bool IsFinished => _isFinished;

        public PauseCause Notify(Signal end)
        {
            if (!(_pauses ??= []).Contains(end))
                _pauses.Add(end);
            return this;
        }

        public void Finish()
        {
            _isFinished = true;
            _pauses?.ForEach(static pause => pause.Set());
        }
    }

    private sealed class StarvingTransaction(ulong session, ProtectedReads reads, uint conflicts, TimeSpan until) : PauseCause(until)
    {
        public ulong Session => session;

        public ProtectedReads Reads => reads;

        public uint Conflicts => conflicts;
    }

    /// <summary>A transaction's entry in a key's queue.</summary>
    internal sealed class Waiter(byte[] key, Func<RowOverlay, Proposal?> attempt, TaskScheduler scheduler, CancellationToken cancellationToken)
    {
        public byte[] Key => key;

        public bool TakesTurns => ReferenceEquals(key, TurnQueueKey);

        /// <summary>Whether later writes of the node must wait for the transaction, because it has joined the queue before its first run.</summary>
        public bool IsDeferred { get; set; }

        public bool IsCanceled => cancellationToken.IsCancellationRequested;

        /// <summary>Runs the transaction's function on the pending state of a chain.</summary>
        public Func<RowOverlay, Proposal?> Attempt => attempt;

        /// <summary>Completes with null when the entry reaches the front, or with a revision if a chain has committed the transaction.</summary>
        public Completion<ulong?> Turn { get; } = new(scheduler);

        public LinkedListNode<Waiter> Node => field ??= new(this);

        public int ReferenceCount { get; set; } = 1;
    }
}
