using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.RateLimits;

/// <summary>Submits permit requests to the rate limit group in batches, with a timeout.</summary>
/// <remarks>
/// One batch is in flight at a time, and requests that arrive meanwhile form the next. A message costs as much as a hundred requests in it.
/// </remarks>
internal sealed partial class PermitBatcher(
    Group<Take, Unit, int, Decision> group, TimeSpan responseTimeout, TimeProvider time, TaskScheduler scheduler, ILogger logger)
{
    private const int MaxBatch = 65_536;

    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly CallOptions _options = new() { Timeout = responseTimeout };
    private Batch? _next;
    private bool _isBusy;
    private volatile bool _lastBatchFailed;
    private long _quietUntil = long.MinValue;

    public TimeProvider Time => time;

    /// <summary>
    /// Returns the group's decision, or null if there is no leader or it did not respond in time. The permits may be consumed even then.
    /// </summary>
    /// <remarks>
    /// Requests wait for a missing leader until one batch has failed. A quick failover thus grants no extra permits, and a slow one delays
    /// few requests.
    /// </remarks>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Decision?> TryDecideAsync(Take request, CancellationToken cancellationToken)
    {
        if ((group.IsOnline || !_lastBatchFailed) && TryAdd(request) is var (batch, index))
            return (await batch.Decisions.WaitAsync(cancellationToken).ConfigureAwait(false))?[index].Reply;
        WarnLocalFallback(group.IsOnline ? "too many requests are waiting for the leader" : "there is no leader");
        return null;
    }

    [LoggerMessage(7551, LogLevel.Warning,
        "This server is enforcing rate limits locally, so each server may grant the full limit. Reason: {Reason}", EventName = "DecidesAlone")]
    private static partial void EnforcingLocally(ILogger logger, string reason);

    private (Batch, int)? TryAdd(Take request)
    {
        (Batch, int) slot;
        lock (_lock)
        {
            _next ??= new Batch(time.GetTimestamp(), scheduler);
            if (_next.Requests.Count == MaxBatch)
                return null;
            slot = (_next, _next.Requests.Count);
            _next.Requests.Add(request);
            if (_isBusy)
                return slot;
            _isBusy = true;
        }

        Schedule();
        return slot;
    }

    /// <summary>
    /// Queues the send behind all pending thread pool work, so that imminent requests join the batch. The request's execution context does
    /// not flow.
    /// </summary>
    private void Schedule()
    {
        using (ExecutionContext.SuppressFlow())
            _ = Task.Factory.StartNew(SendBatchAsync, CancellationToken.None, TaskCreationOptions.PreferFairness | TaskCreationOptions.HideScheduler, scheduler);
    }

    private async Task SendBatchAsync()
    {
        Batch? batch;
        lock (_lock)
            (batch, _next, _isBusy) = (_next, null, _next is not null);
        if (batch is null)
            return;
        IReadOnlyList<ReplyAt<Decision>>? decisions = null;
        try
        {
            var left = responseTimeout - time.GetElapsedTime(batch.StartedAt);
            using var timeout = new CancellationTokenSource(left > TimeSpan.Zero ? left : TimeSpan.Zero, time);
            decisions = await group.ExecuteManyAsync(batch.Requests, _options, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException or ObjectDisposedException)
        {
            WarnLocalFallback(error is OperationCanceledException ? "no leader responded in time" : error.Message);
        }
        finally
        {
            _lastBatchFailed = decisions is null;
            batch.Decisions.TrySetResult(decisions);
            Schedule();
        }
    }

    private void WarnLocalFallback(string reason)
    {
        var (now, quietUntil) = (time.GetUtcNow().UtcTicks, Volatile.Read(ref _quietUntil));
        if (now >= quietUntil && Interlocked.CompareExchange(ref _quietUntil, now + WarningInterval.Ticks, quietUntil) == quietUntil)
            EnforcingLocally(logger, reason);
    }

    private sealed class Batch(long startedAt, TaskScheduler scheduler)
    {
        public long StartedAt => startedAt;

        public List<Take> Requests { get; } = [];

        public Completion<IReadOnlyList<ReplyAt<Decision>>?> Decisions { get; } = new(scheduler);
    }
}
