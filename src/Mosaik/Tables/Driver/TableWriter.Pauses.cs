using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Driver;

// Holds back the writes that would make a starving transaction conflict again. A plain write has no attempts between which it could pause, so
// it pauses here, in front of the lanes. Later writes to its table wait behind it, which keeps the order of the calls. Only retries overtake it,
// because their calls are older. A call waits for one starving transaction, so that transaction's pause bounds its delay.
// A call also pauses while earlier transactions are deferred, because those may write the same rows.
internal sealed partial class TableWriter
{
    private readonly Queue<(PendingCall Call, Pause? Cause)> _pausedCalls = [];
    private readonly Dictionary<ulong, PendingCall> _lastPausedCalls = []; // by table id, which is 0 in a standalone table
    private readonly Dictionary<PendingCall, Completion> _resumptions = [];
    private PendingCall? _lastPausedCall;

    public bool HasPausedCalls => Volatile.Read(ref _lastPausedCall) is not null;

    /// <summary>Waits until the calls that are paused now are in their lanes. A transaction must do that before it becomes a retry without being sent.</summary>
    public ValueTask WaitForPausedCallsAsync(CancellationToken cancellationToken)
    {
        Completion? resumption;
        lock (SyncRoot)
        {
            if (_lastPausedCall is not { } last)
                return default;
            if (!_resumptions.TryGetValue(last, out resumption))
                _resumptions[last] = resumption = new(Context.Scheduler);
        }

        return resumption.WaitAsync(cancellationToken);
    }

    /// <summary>Returns false if the call can enter its lane now. The caller holds the lock.</summary>
    private bool TryPause(PendingCall call, RowWrite[] sequenceMarks)
    {
        var proposal = call.CombinedProposal;
        if (proposal.Conflicts > 0 || call.Chain is not null || IsClosed)
            return false;

        // A sequence mark touches the counter, so it can starve the transactions that take an id.
        var sent = sequenceMarks.Length > 0 ? proposal with { Writes = [.. proposal.Writes, .. sequenceMarks] } : proposal;
        Pause? cause;
        using (driver.Scheduler.Enter(out var core))
            cause = core.OnWrite(TableState.FromPublishedState(instance.PublishedState), sent, Context.Now);
        if (cause is null && !FollowsPausedCall(proposal))
            return false;
        _pausedCalls.Enqueue((_lastPausedCall = call, cause));
        foreach (var write in proposal.Writes)
            _lastPausedCalls[GetTableId(write)] = call;
        if (_pausedCalls.Count == 1)
            Wake(); // the loop must watch the end of the pause
        return true;
    }

    private bool FollowsPausedCall(Proposal proposal)
    {
        if (_pausedCalls.Count == 0)
            return false;
        foreach (var write in proposal.Writes)
        {
            if (_lastPausedCalls.ContainsKey(GetTableId(write)))
                return true;
        }

        return ReferenceEquals(proposal, ClearSentinel);
    }

    /// <summary>Moves the calls whose pauses have ended into their lanes, and returns when the next pause ends. The caller holds the lock.</summary>
    private TimeSpan ResumeCalls(TimeSpan now)
    {
        while (_pausedCalls.TryPeek(out var next))
        {
            if (next.Cause is { IsFinished: false } cause && cause.Until > now)
                return cause.Until;
            var call = _pausedCalls.Dequeue().Call;
            foreach (var write in call.CombinedProposal.Writes)
            {
                if (_lastPausedCalls.GetValueOrDefault(GetTableId(write)) == call)
                    _lastPausedCalls.Remove(GetTableId(write));
            }

            AddToLane(call);
            if (_resumptions.Remove(call, out var resumption))
                resumption.TrySetResult();
        }

        _lastPausedCall = null;
        return TimeSpan.MaxValue;
    }

    // The jobs of a database count as one more table.
    private ulong GetTableId(RowWrite write) => driver.IsDatabase && write.Kind != WriteKind.Enqueue ? WireKey.ReadId(write.SortKey) : 0;
}
