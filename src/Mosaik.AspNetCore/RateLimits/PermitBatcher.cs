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
    Group<Take, Unit, int, Decision> group, TimeSpan answerTimeout, TimeProvider time, TaskScheduler scheduler, ILogger logger)
{
    private const int MaxBatch = 65_536;

    private static readonly TimeSpan TellingInterval = TimeSpan.FromMinutes(1);

    private readonly Lock _lock = new();
    private readonly CallOptions _options = new() { Timeout = answerTimeout };
    private Batch? _next;
    private bool _isBusy;
    private volatile bool _hasWaitedInVain;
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
    public async ValueTask<Decision?> TryDecideAsync(Take take, CancellationToken cancellationToken)
    {
        if ((group.IsOnline || !_hasWaitedInVain) && TryAdd(take) is var (batch, index))
            return (await batch.Decisions.WaitAsync(cancellationToken).ConfigureAwait(false))?[index].Reply;
        TellAlone(group.IsOnline ? "too many requests are waiting for the leader" : "there is no leader");
        return null;
    }

    [LoggerMessage(7551, LogLevel.Warning,
        "This server is enforcing rate limits locally, so each server may grant the full limit. Reason: {Reason}")]
    private static partial void DecidesAlone(ILogger logger, string reason);

    private (Batch, int)? TryAdd(Take take)
    {
        (Batch, int) place;
        lock (_lock)
        {
            _next ??= new Batch(time.GetTimestamp(), scheduler);
            if (_next.Takes.Count == MaxBatch)
                return null;
            place = (_next, _next.Takes.Count);
            _next.Takes.Add(take);
            if (_isBusy)
                return place;
            _isBusy = true;
        }

        Schedule();
        return place;
    }

    /// <summary>
    /// Queues the send behind all pending thread pool work, so that imminent requests join the batch. The request's execution context does
    /// not flow.
    /// </summary>
    private void Schedule()
    {
        using (ExecutionContext.SuppressFlow())
            _ = Task.Factory.StartNew(AskAsync, CancellationToken.None, TaskCreationOptions.PreferFairness | TaskCreationOptions.HideScheduler, scheduler);
    }

    private async Task AskAsync()
    {
        Batch? batch;
        lock (_lock)
            (batch, _next, _isBusy) = (_next, null, _next is not null);
        if (batch is null)
            return;
        IReadOnlyList<ReplyAt<Decision>>? decisions = null;
        try
        {
            var left = answerTimeout - time.GetElapsedTime(batch.BegunAt);
            using var patience = new CancellationTokenSource(left > TimeSpan.Zero ? left : TimeSpan.Zero, time);
            decisions = await group.ExecuteManyAsync(batch.Takes, _options, patience.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException or ObjectDisposedException)
        {
            TellAlone(error is OperationCanceledException ? "no leader responded in time" : error.Message);
        }
        finally
        {
            _hasWaitedInVain = decisions is null;
            batch.Decisions.TrySetResult(decisions);
            Schedule();
        }
    }

    private void TellAlone(string reason)
    {
        var (now, quietUntil) = (time.GetUtcNow().UtcTicks, Volatile.Read(ref _quietUntil));
        if (now >= quietUntil && Interlocked.CompareExchange(ref _quietUntil, now + TellingInterval.Ticks, quietUntil) == quietUntil)
            DecidesAlone(logger, reason);
    }

    private sealed class Batch(long begunAt, TaskScheduler scheduler)
    {
        public long BegunAt => begunAt;

        public List<Take> Takes { get; } = [];

        public Completion<IReadOnlyList<ReplyAt<Decision>>?> Decisions { get; } = new(scheduler);
    }
}
