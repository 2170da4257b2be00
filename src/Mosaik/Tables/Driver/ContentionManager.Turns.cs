using System.Reflection;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

// Under heavy contention, the nodes of a database take turns (docs/protocol/databases.md#turns). All transactions of a node that read hot rows
// then wait in one queue, the turn queue, whose head commits them as one chain during the node's turn.
// TurnActivation, TurnOrder and HotRows make the decisions.
//
// A deferred transaction joins that queue before its function has run. Its writes are unknown, so later writes of the node wait for it.
internal sealed partial class ContentionManager
{
    private const int MaxRetriedMethods = 1024;

    private readonly HashSet<MethodInfo> _retriedMethods = [];
    private readonly TurnActivation _activation = new();
    private readonly TurnOrder _turns = new(driver.SessionId);
    private readonly HotRows _hotRows = new();
    private readonly List<(ulong Session, RetryTally Tally, ulong Revision)> _appliedBatches = []; // used only on the group's event loop
    private readonly Signal _turnChanged = new(context.Scheduler, context.TimeProvider); // awaited only by the head of the turn queue
    private PauseCause? _deferral; // ends when no deferred transaction is left
    private int _deferredCount;
    private bool _isSendingMarker;

    /// <summary>The key of the turn queue. No row of a database has this key.</summary>
    public static byte[] TurnQueueKey { get; } = [];

    // While a transaction is deferred, a later one must not overtake it through the queue of a key.
    private bool UsesTurnQueue => _activation.IsActive || _deferredCount > 0;

    /// <summary>Called when the replica has applied a batch with retries or a marker. The batch counts once its state is published.</summary>
    public void OnRetriesApplied(ulong session, RetryTally tally, ulong revision) => _appliedBatches.Add((session, tally, revision));

    /// <summary>Whether a new transaction should wait for the node's turn before its function runs.</summary>
    public bool ShouldDefer()
    {
        lock (_lock)
            return _activation.IsActive && _hotRows.PredictsHotRead;
    }

    /// <summary>
    /// Whether a function's code has been retried during the turns. Only such a function may be deferred: a function that never conflicts has
    /// always run before <c>TransactAsync</c> returned, so its caller may already be changing the variables that it captures.
    /// </summary>
    public bool HasRetried(Delegate function)
    {
        var method = function.Method;
        lock (_lock)
            return _retriedMethods.Contains(method);
    }

    public void OnRetrying(Delegate function)
    {
        var method = function.Method;
        lock (_lock)
        {
            if (_retriedMethods.Count == MaxRetriedMethods)
                _retriedMethods.Clear();
            _retriedMethods.Add(method);
        }
    }

    /// <summary>Adds a transaction whose function has not run to the turn queue.</summary>
    public Waiter Defer(Func<RowOverlay, Proposal?> attempt, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            var waiter = JoinQueue(TurnQueueKey, attempt, cancellationToken);
            waiter.IsDeferred = true;
            if (_deferredCount++ == 0)
                _deferral = new PauseCause(TimeSpan.MaxValue);
            return waiter;
        }
    }

    /// <summary>Whether the next attempt of a transaction belongs in the turn queue.</summary>
    public bool NeedsTurn(uint conflicts)
    {
        lock (_lock)
            return UsesTurnQueue && conflicts <= TurnOrder.MaxConflicts;
    }

    /// <summary>Learns from the run of a queued transaction. <paramref name="pendingReads"/> are its reads of a chain's uncommitted writes.</summary>
    public void OnQueuedAttempt(Waiter waiter, Proposal proposal, List<byte[]>? pendingReads)
    {
        if (!waiter.TakesTurns)
            return;
        lock (_lock)
        {
            for (var i = 0; i < pendingReads?.Count; i++)
                _hotRows.Add(pendingReads[i]);
            if (!waiter.IsDeferred)
                return;

            // A transaction that reads a hot row would have been retried, so later writes could have overtaken it without the deferral too.
            if (_hotRows.AreReadBy(proposal))
                EndDeferral(waiter);
            else
                _hotRows.OnColdCall();
        }
    }

    /// <summary>Records a transaction that only reads, which a deferral would delay for no gain.</summary>
    public void OnReadOnlyAttempt()
    {
        lock (_lock)
            _hotRows.OnColdCall();
    }

    /// <summary>Waits until this node has the turn. Only the head of the turn queue may call this method.</summary>
    public async ValueTask WaitForTurnAsync(CancellationToken cancellationToken)
    {
        TimeSpan? markerDeadline = null;
        while (GetTurnDelay(ref markerDeadline, out var needsPlace) is { } delay)
        {
            if (needsPlace)
                _ = SendMarkerAsync(TurnMarker.Requeue);
            await _turnChanged.WaitAsync(delay, cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the marker that must follow a transaction or a chain in its batch to end the node's turn, or null.</summary>
    public Proposal? EndTurn(Proposal proposal)
    {
        if (!isDatabase || proposal.Conflicts is 0 or > TurnOrder.MaxConflicts)
            return null;
        lock (_lock)
        {
            if (!_activation.IsActive)
                return _turns.HasPlace ? RetryTally.Encode(TurnMarker.Leave) : null;
            _hotRows.OnOwnTurn();
            return RetryTally.Encode(TurnMarker.Requeue);
        }
    }

    private TimeSpan? GetTurnDelay(ref TimeSpan? markerDeadline, out bool needsPlace)
    {
        var (now, roundTrip) = (context.Now, driver.Writer.LastCommitLatency);
        lock (_lock)
        {
            needsPlace = false;
            if (!_activation.IsActive || !driver.Writer.Group.IsOnline)
                return null;
            var remaining = _turns.ExpireTurn(now, roundTrip);
            if (!_isSendingMarker && (_turns.HasPlace || !_turns.MustWait))
                return _turns.MustWait ? remaining : null;

            // The node has no place yet, or is giving up its place. If the marker is delayed, the transaction proceeds without a turn.
            markerDeadline ??= now + (2 * _turns.GetTurnLimit(roundTrip));
            if (now >= markerDeadline)
                return null;
            (needsPlace, _isSendingMarker) = (!_isSendingMarker, true);
            return markerDeadline - now;
        }
    }

    private void AdvanceTurns()
    {
        if (_appliedBatches.Count == 0)
            return;
        lock (_lock)
        {
            foreach (var (session, tally, revision) in _appliedBatches)
            {
                _activation.OnBatch(session, tally, revision, context.Now);
                _turns.OnMarker(session, tally.Marker, context.Now);
            }
        }

        _appliedBatches.Clear();
        _turnChanged.Set();
        PassUnusedTurn();
    }

    private void PassUnusedTurn()
    {
        lock (_lock)
        {
            if (!_turns.IsAwaited || _isSendingMarker || _queues.ContainsKey(TurnQueueKey))
                return;
            _isSendingMarker = true;
        }

        _ = SendMarkerAsync(TurnMarker.Leave);
    }

    private async Task SendMarkerAsync(TurnMarker marker)
    {
        var timeout = MaxPause; // a later marker is useless, because the other nodes have skipped this node by then
        var write = driver.Writer.SubmitAsync(RetryTally.Encode(marker), chain: null, timeout, CancellationToken.None, CancellationToken.None).AsTask();

        // A lost marker only delays transactions, which report an outage themselves.
        await ((Task)write).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        lock (_lock)
            _isSendingMarker = false;
        if (!write.IsCompletedSuccessfully)
            return;
        _turnChanged.Set();
        PassUnusedTurn();
    }

    private void EndDeferral(Waiter waiter)
    {
        if (!waiter.IsDeferred)
            return;
        waiter.IsDeferred = false;
        if (--_deferredCount > 0)
            return;
        _deferral?.Finish();
        _deferral = null;
    }
}
