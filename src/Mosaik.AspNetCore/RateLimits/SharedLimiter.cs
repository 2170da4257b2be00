using System.Runtime.CompilerServices;
using System.Threading.RateLimiting;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.RateLimits;

/// <summary>A rate limiter for one bucket of permits that all servers share. A Raft group decides each request.</summary>
/// <remarks>
/// The limiter caches the bucket state from the rate limit group's last decision. Other servers can only reduce the available permits. If
/// the cached state has too few permits, the request is therefore rejected locally, and a flood of requests puts no load on the group.
/// While the group is unavailable, permits are also granted from the cached state.
/// </remarks>
internal sealed class SharedLimiter(PermitBatcher batcher, BucketKey key, Limit limit, int queueLimit) : RateLimiter
{
    private const long NoWait = 0; // Decision.Wait is the number of ticks to wait before retrying, so this value means granted

    private readonly Lock _lock = new();
    private readonly TimeProvider _time = batcher.Time;
    private readonly LinkedList<Signal> _queue = []; // a request's signal is set when the request reaches the head
    private Decision _lastDecision = new(Bucket: default, batcher.Time.GetUtcNow().UtcTicks, Wait: 0);
    private long _decidedAt = batcher.Time.GetTimestamp();
    private long _lastUsedAt = batcher.Time.GetTimestamp();
    private bool _isLocalDecision; // the group was unavailable, so it does not know of the last decision
    private int _activeCallCount;
    private long _queuedPermits;
    private (long Granted, long Refused) _leaseCounts;
    private volatile bool _isDisposed;

    /// <summary>
    /// How long the limiter has been idle, or null if it is in use. It is also in use until all locally granted permits are replenished (at
    /// <see cref="Bucket.End"/>), because idle limiters are disposed and those grants would be lost.
    /// </summary>
    public override TimeSpan? IdleDuration
    {
        get
        {
            lock (_lock)
                return _activeCallCount > 0 || (_isLocalDecision && _lastDecision.Bucket.End > GroupNow) ? null : _time.GetElapsedTime(_lastUsedAt);
        }
    }

    /// <summary>A lower bound on the group's current time, in ticks. The caller must hold the lock.</summary>
    private long GroupNow => _lastDecision.Time + _time.GetElapsedTime(_decidedAt).Ticks;

    public override RateLimiterStatistics GetStatistics()
    {
        lock (_lock)
        {
            return new RateLimiterStatistics
            {
                CurrentAvailablePermits = limit.GetAvailablePermits(_lastDecision.Bucket, GroupNow),
                CurrentQueuedCount = _queuedPermits,
                TotalSuccessfulLeases = _leaseCounts.Granted,
                TotalFailedLeases = _leaseCounts.Refused,
            };
        }
    }

    /// <summary>Always fails, because a grant requires a round trip to the group. ASP.NET Core then retries asynchronously.</summary>
    protected override RateLimitLease AttemptAcquireCore(int permitCount)
    {
        ValidateRequest(permitCount);
        return SharedLease.Rejected;
    }

    protected override ValueTask<RateLimitLease> AcquireAsyncCore(int permitCount, CancellationToken cancellationToken)
    {
        ValidateRequest(permitCount);
        return AcquireOrRejectAsync(permitCount, cancellationToken);
    }

    /// <summary>Rejects the queued requests in order. <see cref="RateLimiter.DisposeAsync"/> also calls this method.</summary>
    protected override void Dispose(bool disposing)
    {
        _isDisposed = true;
        lock (_lock)
            _queue.First?.Value.Set(); // each rejected request wakes the next
        base.Dispose(disposing);
    }

    private void ValidateRequest(int permits)
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        if (permits > limit.Permits)
            throw new ArgumentOutOfRangeException(nameof(permits), permits,
                $"The permit count must not exceed the limit of {limit.Permits} permits.");
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<RateLimitLease> AcquireOrRejectAsync(int permits, CancellationToken cancellationToken)
    {
        long? waitTicks = null; // stays null if the request gets no decision
        bool mustQueue;
        lock (_lock)
        {
            mustQueue = _queue.Count > 0;
            _activeCallCount++;
        }

        try
        {
            if (!mustQueue)
                waitTicks = await RequestPermitsAsync(permits, cancellationToken).ConfigureAwait(false);
            if (waitTicks is not NoWait && TryEnqueue(permits) is { } waiter)
                waitTicks = await AcquireQueuedAsync(waiter, permits, cancellationToken).ConfigureAwait(false);
            if (waitTicks is NoWait)
                return SharedLease.Acquired;
            return new SharedLease(isAcquired: false, TimeSpan.FromTicks(waitTicks ?? EstimateRetryDelay(permits)));
        }
        finally
        {
            lock (_lock)
            {
                _lastUsedAt = _time.GetTimestamp();
                _activeCallCount--;
                if (waitTicks is NoWait)
                    _leaseCounts.Granted++;
                else
                    _leaseCounts.Refused++;
            }
        }
    }

    /// <summary>Returns <see cref="NoWait"/> if the permits were granted, and otherwise the ticks to wait.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<long> RequestPermitsAsync(int permits, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            // A dry run: Acquire computes a decision and does not change the cached bucket.
            if (limit.Acquire(_lastDecision.Bucket, permits, GroupNow).Wait is > 0 and var waitTicks)
                return waitTicks;
        }

        // Ask the group to take the permits from the bucket. The result is null if the group is unavailable.
        var groupDecision = await batcher.TryDecideAsync(new Take(key, limit, permits), cancellationToken).ConfigureAwait(false);
        lock (_lock)
        {
            _lastDecision = groupDecision ?? limit.Acquire(_lastDecision.Bucket, permits, GroupNow);
            _decidedAt = _time.GetTimestamp();
            _isLocalDecision = groupDecision is null;
            return _lastDecision.Wait;
        }
    }

    private LinkedListNode<Signal>? TryEnqueue(int permits)
    {
        lock (_lock)
        {
            // A request for zero permits still occupies one place in the queue.
            if (_queuedPermits + Math.Max(permits, 1) > queueLimit)
                return null;
            _queuedPermits += Math.Max(permits, 1);
            var waiter = _queue.AddLast(new Signal(timeProvider: _time));
            if (_queue.Count == 1)
                waiter.Value.Set();
            return waiter;
        }
    }

    /// <summary>Waits in the queue for the permits. Returns <see cref="NoWait"/>, or null if the limiter was disposed first.</summary>
    private async Task<long?> AcquireQueuedAsync(LinkedListNode<Signal> waiter, int permits, CancellationToken cancellationToken)
    {
        try
        {
            await waiter.Value.WaitAsync(cancellationToken).ConfigureAwait(false);
            while (!_isDisposed)
            {
                var waitTicks = await RequestPermitsAsync(permits, cancellationToken).ConfigureAwait(false);
                if (waitTicks == NoWait)
                    return NoWait;
                await waiter.Value.WaitAsync(TimeSpan.FromTicks(waitTicks), cancellationToken).ConfigureAwait(false);
            }

            return null;
        }
        finally
        {
            lock (_lock)
            {
                var wasFirst = _queue.First == waiter;
                _queue.Remove(waiter);
                _queuedPermits -= Math.Max(permits, 1);
                if (wasFirst)
                    _queue.First?.Value.Set();
            }
        }
    }

    /// <summary>Estimates the retry delay when the queue is full: no slot is free before the first queued request is served.</summary>
    private long EstimateRetryDelay(int permits)
    {
        lock (_lock)
            return Math.Max(limit.Acquire(_lastDecision.Bucket, permits, GroupNow).Wait, TimeSpan.TicksPerMillisecond);
    }
}
