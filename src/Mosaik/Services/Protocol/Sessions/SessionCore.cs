using Mosaik.Groups;
using Mosaik.Groups.Protocol.Calls;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Services.Protocol.Sessions;

/// <summary>
/// Orders, batches and times out the requests that one process sends to a replicated data type (docs/protocol/groups.md#client-sessions).
/// The owner moves waiting requests into the single batch, builds and sends that batch, and completes it when the reply arrives.
/// </summary>
/// <param name="failRequest">Fails a request that has timed out or was canceled. It must ignore a request that already has a result.</param>
internal sealed class SessionCore<TRequest>(Action<TRequest, OfflineOutcome> failRequest)
    where TRequest : SessionRequest
{
    // Extra time for the reply to a request that is already in flight. Without it, a request sent just before its deadline would often fail
    // with an unknown outcome.
    private readonly TimeSpan _replyGracePeriod = TimeSpan.FromSeconds(1);
    private readonly Dictionary<ulong, Lane> _lanes = [];
    private readonly Queue<Lane> _waitingLanes = []; // the lanes that have requests, in the order of their turns
    private readonly Stack<TRequest> _requeuedRequests = [];
    private readonly List<TRequest> _batch = [];
    private TimeSpan _timeoutsStartAt;
    private int _laneRequestCount;

    /// <summary>The oldest waiting request of the lane whose turn it is.</summary>
    public TRequest? NextRequest =>
        _requeuedRequests.TryPeek(out var next) || (_waitingLanes.TryPeek(out var lane) && lane.Requests.TryPeek(out next)) ? next : null;

    public int WaitingCount => _requeuedRequests.Count + _laneRequestCount;

    public int BatchCount => _batch.Count;

    /// <summary>Queues a request. The requests of a lane keep their order, and the lanes take turns. Lanes are never removed.</summary>
    /// <returns>Whether the request is the first of its lane, so that its deadline may be the next.</returns>
    public bool Add(TRequest request, ulong laneId = 0)
    {
        if (!_lanes.TryGetValue(laneId, out var lane))
            _lanes[laneId] = lane = new();
        if (lane.Requests.Count == 0)
            _waitingLanes.Enqueue(lane);
        request.LaneId = laneId;
        lane.Requests.Enqueue(request);
        _laneRequestCount++;
        return lane.Requests.Count == 1;
    }

    /// <summary>Whether a new request would only wait until its caller gives up. Each lane decides alone, because a busy lane delays no other.</summary>
    /// <remarks>On average, half of the batch's time has passed, so its requests count half.</remarks>
    public bool MustRefuse(TimeSpan now, ulong laneId = 0) =>
        _lanes.TryGetValue(laneId, out var lane) && lane.Shedder.MustRefuse(lane.Requests.Count + (lane.BatchCount / 2), now);

    /// <summary>Fails the canceled requests that are next, so that they use no room in the batch. Returns the new <see cref="NextRequest"/>.</summary>
    public TRequest? SkipCanceled()
    {
        while (NextRequest is { IsCanceled: true })
            failRequest(Dequeue(), OfflineOutcome.NotSubmitted);
        return NextRequest;
    }

    /// <summary>Passes the turn to the next lane.</summary>
    public void SkipLane() => _waitingLanes.Enqueue(_waitingLanes.Dequeue());

    /// <summary>Extends the deadlines so that no timeout is measured from earlier than <paramref name="start"/>.</summary>
    public void PostponeTimeouts(TimeSpan start) => _timeoutsStartAt = Max(_timeoutsStartAt, start);

    /// <summary>Moves <see cref="NextRequest"/> into the batch, or fails that request if it was canceled.</summary>
    public void MoveNextToBatch()
    {
        var request = Dequeue();
        if (request.IsCanceled)
        {
            failRequest(request, OfflineOutcome.NotSubmitted);
            return;
        }

        _batch.Add(request);
        _lanes[request.LaneId].BatchCount++;
    }

    /// <summary>Tells the load shedders that the group has executed the batch. Call it before <see cref="CompleteBatch"/>.</summary>
    public void OnBatchExecuted(TimeSpan sentAt, TimeSpan now)
    {
        foreach (var request in _batch)
        {
            // A canceled request of the batch was canceled after it was sent.
            var isWasted = request.IsCanceled && (now - sentAt > LoadShedder.MaxCommitTime || OverloadDetector.HasWaitedTooLong(request.StartedAt, sentAt, now));
            var shedder = _lanes[request.LaneId].Shedder;
            shedder.CommitIndex++;
            shedder.OnExecuted(count: 1, request.StartedAt, isWasted ? sentAt - request.StartedAt + ((now - sentAt) / 2) : null, now);
        }
    }

    /// <summary>
    /// Builds the items to send for the current batch. A timed-out or canceled request is replaced with a no-op rather than removed. Every
    /// request thus keeps its position in the reply, regardless of which retry is applied.
    /// </summary>
    public TItem[] BuildBatch<TItem>(Func<TRequest, TItem> selector, TItem noOp)
    {
        var items = _batch.Count == 0 ? [] : new TItem[_batch.Count];
        for (var i = 0; i < items.Length; i++)
            items[i] = _batch[i] is { IsCompleted: false, IsCanceled: false } ? selector(_batch[i]) : noOp;
        return items;
    }

    /// <summary>
    /// Completes the batch by calling <paramref name="completeRequest"/> for each request. Requests that still have no result afterwards return to
    /// the front of the queue.
    /// </summary>
    public void CompleteBatch(Action<TRequest, int> completeRequest)
    {
        for (var i = 0; i < _batch.Count; i++)
        {
            if (_batch[i].IsCanceled)
                failRequest(_batch[i], OfflineOutcome.Unknown); // either the request or its no-op replacement was applied
            else
                completeRequest(_batch[i], i);
        }

        for (var i = _batch.Count - 1; i >= 0; i--)
        {
            _lanes[_batch[i].LaneId].BatchCount = 0;
            if (!_batch[i].IsCompleted)
                _requeuedRequests.Push(_batch[i]);
        }

        _batch.Clear();
    }

    /// <summary>Fails the requests whose deadline has passed, and returns the next deadline.</summary>
    public TimeSpan ExpireRequests(TimeSpan now)
    {
        var next = TimeSpan.MaxValue;
        foreach (var request in _batch)
        {
            if (GetDeadline(request) + _replyGracePeriod > now)
                next = Min(next, GetDeadline(request) + _replyGracePeriod);
            else if (!request.IsCompleted)
                failRequest(request, OfflineOutcome.Unknown);
        }

        while (NextRequest is { } request && (GetDeadline(request) <= now || request.IsCanceled))
            failRequest(Dequeue(), OfflineOutcome.NotSubmitted);
        if (_requeuedRequests.TryPeek(out var first))
            return Min(next, GetDeadline(first));
        for (var turns = _waitingLanes.Count; turns > 0; turns--)
        {
            var lane = _waitingLanes.Dequeue();
            for (; lane.Requests.TryPeek(out first) && GetDeadline(first) <= now; _laneRequestCount--)
                failRequest(lane.Requests.Dequeue(), OfflineOutcome.NotSubmitted);
            if (first is null)
                continue;
            next = Min(next, GetDeadline(first));
            _waitingLanes.Enqueue(lane);
        }

        return next;
    }

    private TimeSpan GetDeadline(TRequest request) => Max(request.StartedAt, _timeoutsStartAt) + request.Timeout;

    private TRequest Dequeue()
    {
        if (_requeuedRequests.TryPop(out var request))
            return request;
        var lane = _waitingLanes.Dequeue();
        if (lane.Requests.Count > 1)
            _waitingLanes.Enqueue(lane);
        _laneRequestCount--;
        return lane.Requests.Dequeue();
    }

    private sealed class Lane
    {
        public Queue<TRequest> Requests { get; } = [];

        public LoadShedder Shedder { get; } = new();

        public int BatchCount { get; set; }
    }
}

internal abstract class SessionRequest
{
    public TimeSpan StartedAt { get; set; }

    public TimeSpan Timeout { get; set; }

    public ulong LaneId { get; set; }

    public abstract bool IsCompleted { get; }

    /// <summary>Whether the request must no longer be sent. Once true, it stays true.</summary>
    public virtual bool IsCanceled => false;
}
