using System.Diagnostics;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Decides whether an attempt of this node runs, waits, joins a chain or is submitted (docs/protocol/scheduling.md). The replicas validate
/// every attempt, so a decision can only cost time. A transaction is in at most one queue, which rules out deadlocks.
/// </summary>
internal sealed partial class SchedulerCore(ulong ownSession, bool isDatabase)
{
    private readonly Dictionary<byte[], TransactionQueue> _keyQueues = new(EncodedKeyComparer.Instance);
    private readonly StarvingTransactions _starving = new(isDatabase);
    private readonly List<Pause> _endingPauses = [];

    /// <summary>An effect: the transactions that must call <see cref="Poll"/> again. The driver resets all effects.</summary>
    public List<ScheduledTransaction> Woken { get; } = [];

    /// <summary>An effect: a pause that <see cref="OnWrite"/> has returned has ended.</summary>
    public bool ResumesWrites { get; set; }

    /// <summary>Returns until when a transaction waits, unless it is woken. Returns null if the transaction runs now, or is settled.</summary>
    public TimeSpan? Poll(ScheduledTransaction transaction, bool isOnline, TimeSpan roundTrip, TimeSpan now)
    {
        Invariant.Holds(transaction.Phase is not (TransactionPhase.Running or TransactionPhase.Probing));
        if (transaction.Phase != TransactionPhase.Waiting)
            return transaction.Phase == TransactionPhase.Settled ? null : TimeSpan.MaxValue;
        if (transaction.Pause is { IsFinished: false } pause && pause.Until > now)
            return pause.Until;
        ChooseQueue(transaction);
        CheckInvariants(transaction);
        TimeSpan? until = null;
        if (transaction.Queue is { } queue && (queue.HasChain || queue.First != transaction.Node))
            until = TimeSpan.MaxValue;
        else if (transaction.Queue == _turnQueue && isOnline)
            until = AwaitTurn(roundTrip, now);
        var delaysWrites = transaction is { IsDeferred: true, HasRun: false } && _deferral is { HoldsWrites: true };
        if (until is not null && !delaysWrites)
            return until;
        transaction.Phase = until is null ? TransactionPhase.Running : TransactionPhase.Probing;
        return null;
    }

    /// <summary>Returns true if an attempt proceeds to its commit or read barrier. Otherwise the transaction polls for another attempt.</summary>
    public bool OnAttempt(ScheduledTransaction transaction, TableState state, Proposal proposal, bool hasThrown, TimeSpan now)
    {
        Invariant.Holds(transaction.Phase is TransactionPhase.Running or TransactionPhase.Probing, "only a transaction that Poll has released makes an attempt");
        CheckInvariants(transaction);
        if (proposal.Writes.Length == 0)
        {
            if (!hasThrown || (transaction.Queue == _turnQueue && _turnQueue.Count == 1)) // an exception among writers does not make deferral useless
                _hotRows.OnColdCall();
            Leave(transaction); // the transactions behind it must not wait for its read barrier, and can then share that barrier
            transaction.Phase = TransactionPhase.Running;
            return true;
        }

        OnReadsKnown(transaction, proposal);
        if (transaction.Phase == TransactionPhase.Probing)
        {
            transaction.Phase = TransactionPhase.Waiting;
            return false;
        }

        if (proposal.Conditions.Length == 0)
            return true; // it cannot conflict, and pauses like a plain write
        var key = transaction.Queue is null ? FindQueuedKey(proposal) : null;
        if (key is null && _starving.FindPause(state, proposal, GetPriority(transaction), now) is { } starving)
        {
            (key, transaction.Pause) = starving;
            starving.Pause.Transactions.Add(transaction);
        }

        if (key is not null)
            OnLost(transaction, proposal, key);
        return key is null;
    }

    /// <summary>Records that an attempt was rejected, or has yielded, because of a key. The transaction then polls for another attempt.</summary>
    public void OnLost(ScheduledTransaction transaction, Proposal proposal, byte[] key)
    {
        transaction.Conflicts++;
        transaction.LostAttempt = (proposal, key);
        transaction.Phase = TransactionPhase.Waiting;
        if (transaction.Queue == _turnQueue && proposal.Conditions.Length > 0 && !NeedsTurn(transaction, proposal))
            Leave(transaction);
        CheckInvariants(transaction);
    }

    /// <summary>Removes a transaction from its queue, if any. The driver calls this method when a transaction has finished in any way.</summary>
    public void Leave(ScheduledTransaction transaction)
    {
        if (transaction.Queue is not { } queue)
            return;
        EndDeferral(transaction);
        var wasHead = queue.First == transaction.Node;
        queue.Remove(transaction.Node);
        transaction.Queue = null;
        if (wasHead)
            Advance(queue);
        CheckInvariants(transaction);
    }

    /// <summary>Returns the pause that a plain write or a first attempt must await before it is sent, or null.</summary>
    public Pause? OnWrite(TableState state, Proposal proposal, TimeSpan now)
    {
        if (proposal.Writes.Length == 0)
            return null;
        _hotRows.OnColdCall();
        if (_deferral is { HoldsWrites: false })
            Woken.AddRange(_turnQueue); // the deferred transactions probe, so that the write need not wait for a turn
        var pause = _deferral ?? _starving.FindPause(state, proposal, priority: 0, now)?.Pause;
        pause?.HoldsWrites = true;
        return pause;
    }

    /// <summary>Records that the replica has rejected a transaction of any node.</summary>
    public void OnRejected(ulong session, EncodedProposal proposal, EncodedCondition failedRead, ReadOnlySpan<byte> outdatedRange, TimeSpan roundTrip, TimeSpan now)
    {
        // A single conflict is no sign of a hot row, and must not make the row's transactions wait for the turns that other rows need.
        var isRetry = isDatabase && default(RetryTally).Add(proposal, isRejected: true).Rejected > 0;
        if (isRetry)
            _hotRows.Add(failedRead.From);

        // The few consumers of a queue seldom conflict twice in a row. While they race beside the turns, they prevent the deferral.
        if (!outdatedRange.IsEmpty && (isRetry || TakesTurns))
            _hotRows.Add(outdatedRange);
        _starving.OnRejected(session, proposal, failedRead, roundTrip, now);
    }

    /// <summary>Records that the replica has applied or refused a retry of any node.</summary>
    public void OnRetryFinished(ulong session, EncodedProposal proposal) => _starving.CollectPauses(session, proposal, _endingPauses);

    /// <summary>Acts on the applied batches. An attempt that started before their writes were published would conflict.</summary>
    public void OnStatePublished(TimeSpan now)
    {
        foreach (var pause in _endingPauses)
            Finish(pause);
        _endingPauses.Clear();
        AdvanceTurns(now);
    }

    // A new transaction must not overtake the transactions that wait for one of its rows.
    private byte[]? FindQueuedKey(Proposal proposal)
    {
        if (TakesTurns && _hotRows.AreReadBy(proposal))
            return proposal.Conditions[0].From;
        foreach (var write in _keyQueues.Count == 0 ? [] : proposal.Writes)
        {
            if (_keyQueues.ContainsKey(write.SortKey))
                return write.SortKey;
        }

        return null;
    }

    private void ChooseQueue(ScheduledTransaction transaction)
    {
        if (transaction.LostAttempt is not var (proposal, key) || transaction.Queue == _turnQueue)
            return;
        if (NeedsTurn(transaction, proposal))
        {
            OnTakingTurn(transaction);
            Join(transaction, _turnQueue);
        }
        else if (transaction.Queue is null)
        {
            Join(transaction, _keyQueues.GetValueOrDefault(key) ?? (_keyQueues[key] = new(key)));
        }
    }

    private void Join(ScheduledTransaction transaction, TransactionQueue queue)
    {
        Leave(transaction);
        Invariant.Holds(transaction.Node.List is null, "a transaction is in at most one queue");
        queue.AddLast(transaction.Node);
        transaction.Queue = queue;
    }

    private void Advance(TransactionQueue queue)
    {
        if (queue.HasChain)
            return;
        if (queue.First is { } head)
            Woken.Add(head.Value);
        else if (queue == _turnQueue)
            PassUnusedTurn();
        else
            _keyQueues.Remove(queue.Key);
    }

    private void Finish(Pause pause)
    {
        pause.IsFinished = true;
        Woken.AddRange(pause.Transactions);
        ResumesWrites |= pause.HoldsWrites;
    }

    // Each check takes constant time, because a queue can hold thousands of transactions.
    [Conditional("CHECKED")]
    private void CheckInvariants(ScheduledTransaction transaction)
    {
        Invariant.Holds(!transaction.IsDeferred || transaction.Queue == _turnQueue, "a deferred transaction waits in the turn queue");
        Invariant.Holds((_deferredCount > 0) == (_deferral is not null) && _deferredCount <= _turnQueue.Count, "writes pause exactly while a transaction is deferred");
        if (transaction.Queue is not { } queue)
            return;
        Invariant.Holds(transaction.Node.List == queue, "a transaction is in at most one queue");
        Invariant.Holds(queue == _turnQueue || _keyQueues.GetValueOrDefault(queue.Key) == queue, "a key has one queue, which later transactions find");
        Invariant.Holds(transaction.Phase != TransactionPhase.Running || queue.First == transaction.Node, "only the head of a queue runs");
    }
}
