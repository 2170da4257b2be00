using Mosaik.Groups;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Services.Protocol.Sessions;

/// <summary>Orders, batches and times out the requests of one process (docs/protocol/groups.md#client-sessions).</summary>
/// <param name="fail">Fails a request that has timed out or was canceled. The callback must ignore a request that already has a result.</param>
internal sealed class SessionCore<TRequest>(Action<TRequest, OfflineOutcome> fail)
    where TRequest : SessionRequest
{
    // Extra time for the reply to a request that is already in flight. Without it, a request sent just before its deadline would often fail
    // with an unknown outcome.
    private readonly TimeSpan _replyGrace = TimeSpan.FromSeconds(1);
    private readonly Queue<TRequest> _waiting = [];
    private readonly Stack<TRequest> _returned = [];
    private readonly List<TRequest> _batch = [];
    private TimeSpan _timeoutsStartAt;

    /// <summary>The oldest waiting request that is not part of the current batch.</summary>
    public TRequest? Next => _returned.TryPeek(out var next) || _waiting.TryPeek(out next) ? next : null;

    public int WaitingCount => _returned.Count + _waiting.Count;

    public int BatchCount => _batch.Count;

    public void Add(TRequest request) => _waiting.Enqueue(request);

    /// <summary>Extends the deadlines so that no timeout is measured from earlier than <paramref name="start"/>.</summary>
    public void Postpone(TimeSpan start) => _timeoutsStartAt = Max(_timeoutsStartAt, start);

    /// <summary>Moves <see cref="Next"/> into the batch, or fails that request if it was canceled.</summary>
    public void TakeNext()
    {
        var request = Dequeue();
        if (request.IsCanceled)
            fail(request, OfflineOutcome.NotSubmitted);
        else
            _batch.Add(request);
    }

    /// <summary>
    /// Builds the items to send for the current batch. A timed-out or canceled request is replaced with a no-op rather than removed. Every
    /// request thus keeps its position in the reply, regardless of which retry is applied.
    /// </summary>
    public TItem[] Build<TItem>(Func<TRequest, TItem> select, TItem noOp)
    {
        var items = _batch.Count == 0 ? [] : new TItem[_batch.Count];
        for (var i = 0; i < items.Length; i++)
            items[i] = _batch[i] is { IsAnswered: false, IsCanceled: false } ? select(_batch[i]) : noOp;
        return items;
    }

    /// <summary>
    /// Completes the batch by calling <paramref name="answer"/> for each request. Requests that still have no result afterwards return to
    /// the front of the queue.
    /// </summary>
    public void Complete(Action<TRequest, int> answer)
    {
        for (var i = 0; i < _batch.Count; i++)
        {
            if (_batch[i].IsCanceled)
                fail(_batch[i], OfflineOutcome.Unknown); // either the request or its no-op replacement was applied
            else
                answer(_batch[i], i);
        }

        for (var i = _batch.Count - 1; i >= 0; i--)
        {
            if (!_batch[i].IsAnswered)
                _returned.Push(_batch[i]);
        }

        _batch.Clear();
    }

    /// <summary>Fails the requests whose deadline has passed, and returns the next deadline.</summary>
    public TimeSpan Expire(TimeSpan now)
    {
        var next = TimeSpan.MaxValue;
        foreach (var request in _batch)
        {
            if (DeadlineOf(request) + _replyGrace > now)
                next = Min(next, DeadlineOf(request) + _replyGrace);
            else if (!request.IsAnswered)
                fail(request, OfflineOutcome.Unknown);
        }

        while (Next is { } request && (DeadlineOf(request) <= now || request.IsCanceled))
            fail(Dequeue(), OfflineOutcome.NotSubmitted);
        return Next is { } first ? Min(next, DeadlineOf(first)) : next;
    }

    private TimeSpan DeadlineOf(TRequest request) => Max(request.StartedAt, _timeoutsStartAt) + request.Timeout;

    private TRequest Dequeue() => _returned.TryPop(out var request) ? request : _waiting.Dequeue();
}

/// <summary>A request that is queued in a <see cref="SessionCore{TRequest}"/>.</summary>
internal abstract class SessionRequest
{
    public TimeSpan StartedAt { get; set; }

    public TimeSpan Timeout { get; set; }

    public abstract bool IsAnswered { get; }

    /// <summary>Whether the request must no longer be sent. Once true, it stays true.</summary>
    public virtual bool IsCanceled => false;
}
