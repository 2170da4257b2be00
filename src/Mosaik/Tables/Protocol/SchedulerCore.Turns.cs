using System.Reflection;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

// Under heavy contention, the nodes of a database take turns. All transactions of a node that read hot rows then wait in the turn queue, whose
// head commits them as one chain during the node's turn. A deferred transaction joins that queue before its function has run.
internal sealed partial class SchedulerCore
{
    private const int MaxDeferrableFunctions = 1024;

    private readonly HashSet<MethodInfo> _deferrableFunctions = []; // those that have been retried in a turn
    private readonly TransactionQueue _turnQueue = new([]);
    private readonly TurnActivation _activation = new();
    private readonly TurnOrder _turns = new(ownSession);
    private readonly HotRows _hotRows = new();
    private readonly List<(ulong Session, RetryTally Tally, ulong Revision)> _appliedBatches = [];
    private Pause? _deferral; // ends when no deferred transaction is left
    private int _deferredCount;
    private TimeSpan? _markerDeadline; // null unless the head of the turn queue waits for a marker
    private bool _isSendingMarker, _isStopping;

    /// <summary>An effect: a marker that the driver must send alone, before it calls <see cref="OnMarkerSent"/>.</summary>
    public TurnMarker Marker { get; set; }

    public bool DefersTransactions => TakesTurns && _hotRows.PredictsHotRead;

    private bool TakesTurns => _activation.IsActive && !_isStopping;

    /// <summary>Defers a new transaction if its first attempt would probably be wasted.</summary>
    public void OnStarted(ScheduledTransaction transaction)
    {
        // A function that never conflicts has always run inside the call, so its caller may already be changing the variables that it captures.
        if (!DefersTransactions || transaction.Function is not { } function || !_deferrableFunctions.Contains(function.Method))
            return;
        Join(transaction, _turnQueue);
        transaction.IsDeferred = true;
        transaction.Conflicts = 1; // it is submitted like a retry, ahead of the writes that wait for it
        _deferredCount++;
        _deferral ??= new(TimeSpan.MaxValue);
        CheckInvariants(transaction);
    }

    /// <summary>Returns the marker that follows the commit of a queue's head in the same batch.</summary>
    public TurnMarker EndTurn(ScheduledTransaction head)
    {
        if (!TakesTurns)
            return _turns.HasPlace ? TurnMarker.Leave : TurnMarker.None;
        if (head.Queue != _turnQueue)
            return TurnMarker.None;
        _hotRows.OnOwnTurn();
        return TurnMarker.Requeue;
    }

    public void OnRetriesApplied(ulong session, RetryTally tally, ulong revision) => _appliedBatches.Add((session, tally, revision));

    public void OnMarkerSent(bool isApplied)
    {
        _isSendingMarker = false;
        if (isApplied) // repeating a failed marker at once would spin
            Advance(_turnQueue);
    }

    /// <summary>Stops taking turns. Returns for how long the driver should try to send a Leave marker, or null if no node would wait.</summary>
    public TimeSpan? Stop(TimeSpan roundTrip, TimeSpan now)
    {
        _isStopping = true;
        Woken.AddRange(_turnQueue.Take(1));
        var hasPlace = _turns.ExpireTurn(now, roundTrip) > TimeSpan.Zero && _turns.HasPlace;
        return hasPlace || _turnQueue.Count > 0 ? _turns.GetTurnLimit(roundTrip) : null;
    }

    private void OnTakingTurn(ScheduledTransaction transaction)
    {
        if (_deferrableFunctions.Count == MaxDeferrableFunctions)
            _deferrableFunctions.Clear();
        if (transaction.Function is { } function)
            _deferrableFunctions.Add(function.Method);
    }

    // While a transaction is deferred, a later one must not overtake it through the queue of a key.
    private bool NeedsTurn(ScheduledTransaction transaction, Proposal proposal) =>
        transaction is { Conflicts: <= TurnOrder.MaxConflicts, IsUnchainable: false } && (_deferral is not null || (TakesTurns && _hotRows.AreReadBy(proposal)));

    // The transactions that take turns must not pause for each other, because a starving one waits for the end of the pausing one's turn.
    private uint GetPriority(ScheduledTransaction head) => head.Queue == _turnQueue && TakesTurns ? TurnOrder.MaxConflicts : head.Conflicts;

    private TimeSpan? AwaitTurn(TimeSpan roundTrip, TimeSpan now)
    {
        var remaining = _turns.ExpireTurn(now, roundTrip);
        if (!TakesTurns || (!_isSendingMarker && (_turns.HasPlace || !_turns.MustWait)))
        {
            _markerDeadline = null;
            return TakesTurns && _turns.MustWait ? now + remaining : null;
        }

        // The node has no place yet, or is giving up its place. If the marker is delayed, the transaction proceeds without a turn.
        _markerDeadline ??= now + (2 * _turns.GetTurnLimit(roundTrip));
        if (now >= _markerDeadline)
            return _markerDeadline = null;
        SendMarker(TurnMarker.Requeue);
        return _markerDeadline;
    }

    private void AdvanceTurns(TimeSpan now)
    {
        if (_appliedBatches.Count == 0)
            return;
        foreach (var (session, tally, revision) in _appliedBatches)
        {
            _activation.OnBatch(session, tally, revision, now);
            _turns.OnMarker(session, tally.Marker, now);
        }

        _appliedBatches.Clear();
        _isStopping &= _activation.IsActive; // a database that is closing can be opened again
        Advance(_turnQueue);
    }

    private void PassUnusedTurn()
    {
        _markerDeadline = null;
        if (_turns.IsAwaited)
            SendMarker(TurnMarker.Leave);
    }

    private void SendMarker(TurnMarker marker)
    {
        if (!_isSendingMarker)
            Marker = marker;
        _isSendingMarker = true;
    }

    // A transaction that reads a hot row would have been retried, so later writes could have overtaken it without the deferral too.
    private void OnReadsKnown(ScheduledTransaction transaction, Proposal proposal)
    {
        transaction.HasRun = true;
        if (!transaction.IsDeferred)
            return;
        if (_hotRows.AreReadBy(proposal))
            EndDeferral(transaction);
        else
            _hotRows.OnColdCall();
    }

    private void EndDeferral(ScheduledTransaction transaction)
    {
        if (transaction.IsDeferred && --_deferredCount == 0 && _deferral is not null)
        {
            Finish(_deferral);
            _deferral = null;
        }

        transaction.IsDeferred = false;
    }
}
