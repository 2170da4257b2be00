using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Groups;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Services.Driver.Sessions;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.RateLimits;

/// <summary>
/// Sends rate limit requests in batches to the Raft group that counts the permits of all servers. Each request is a <see cref="Take"/> command,
/// and its reply is a <see cref="Decision"/>. The base class runs the send loop, with one batch in flight while the next batch collects
/// requests. All requests in a batch share one timeout and one completion, which minimizes allocations per request.
/// </summary>
internal sealed partial class PermitBatcher(Group<Take, Unit, int, Decision> group, TimeSpan responseTimeout, TimeProvider time, ILogger logger)
    : SessionDriver<Take, int>(group.NodeContext)
{
    private const int MaxBatchSize = 65_536;

    private readonly LogLimiter _logLimiter = new(time, TimeSpan.FromMinutes(1));
    private Batch? _nextBatch;
    private List<Take> _sentRequests = [];
    private volatile bool _lastBatchFailed;

    public TimeProvider Time => time;

    protected override TimeSpan NextBatchAt => _nextBatch is null ? TimeSpan.MaxValue : TimeSpan.Zero; // never, or immediately

    protected override bool CanSend => true; // ExecuteManyAsync itself waits for a leader

    // The state machine does not deduplicate requests.
    private CallOptions AtMostOnceOptions => field ??= RetryUntilAppliedOptions with { Retry = RetryPolicy.IfNotExecuted, Timeout = responseTimeout };

    /// <summary>
    /// Returns the group's decision, or null if there is no leader or it did not respond in time. The permits may have been consumed even
    /// if the result is null.
    /// </summary>
    /// <remarks>
    /// While there is no leader, requests wait until one batch has failed. After that, they return null immediately, and the caller decides
    /// locally. A quick failover therefore grants no extra permits, and a slow failover delays only a few requests.
    /// </remarks>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<Decision?> TryDecideAsync(Take request, CancellationToken cancellationToken)
    {
        if (TryAdd(request) is not var (batch, index))
        {
            WarnLocalFallback(group.IsOnline ? "too many requests are waiting for the leader" : "there is no leader");
            return null;
        }

        try
        {
            return (await batch.Decisions.WaitAsync(cancellationToken).ConfigureAwait(false))?[index].Reply;
        }
        catch (OperationCanceledException)
        {
            lock (SyncRoot)
                batch.Requests[index] = request with { Permits = 0 }; // a later send or retry must not consume the permits
            throw;
        }
    }

    /// <summary>
    /// Schedules the send loop behind all pending thread pool work, so that more requests can join the batch. Sending one message costs as
    /// much as adding a hundred requests.
    /// </summary>
    public override void Wake() => WakeSignal.SetDeferred();

    protected override async ValueTask SendAsync()
    {
        Batch batch;
        lock (SyncRoot)
        {
            batch = _nextBatch!; // SendAsync is called only if _nextBatch is set
            _sentRequests = batch.Requests;
            _nextBatch = null;
        }

        IReadOnlyList<ReplyAt<Decision>>? decisions = null;
        try
        {
            // An overdue batch is still sent, so that the other servers count its permits. A canceled token would prevent that.
            var remainingTime = TimeMath.Max(batch.Deadline - Context.Now, TimeSpan.FromMilliseconds(1));
            using var timeout = new CancellationTokenSource(remainingTime, Context.TimeProvider);
            decisions = await group.ExecuteManyAsync(_sentRequests, AtMostOnceOptions, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikException or ObjectDisposedException)
        {
            WarnLocalFallback(error is OperationCanceledException ? "no leader responded in time" : error.Message);
        }
        finally
        {
            _lastBatchFailed = decisions is null;
            batch.Decisions.TrySetResult(decisions);
        }
    }

    // Called before a retry of the in-flight batch, to pick up the cancellations since the last attempt.
    protected override Take[] RebuildBatch()
    {
        lock (SyncRoot)
            return [.. _sentRequests];
    }

    protected override void OnClosed() => _nextBatch?.Decisions.TrySetResult(null);

    [LoggerMessage(7551, LogLevel.Warning,
        "This server is enforcing rate limits locally, so each server may grant the full limit. Reason: {Reason}", EventName = "DecidesAlone")]
    private static partial void EnforcingLocally(ILogger logger, string reason);

    private (Batch, int)? TryAdd(Take request)
    {
        lock (SyncRoot)
        {
            if (IsClosed || (_lastBatchFailed && !group.IsOnline) || _nextBatch?.Requests.Count == MaxBatchSize)
                return null;
            if (_nextBatch is null && !IsSending)
                Wake();
            _nextBatch ??= new Batch(Context.Now + responseTimeout, [], new(Context.Scheduler));
            _nextBatch.Requests.Add(request);
            return (_nextBatch, _nextBatch.Requests.Count - 1);
        }
    }

    private void WarnLocalFallback(string reason)
    {
        if (_logLimiter.ShouldLog(nameof(EnforcingLocally), out _))
            EnforcingLocally(logger, reason);
    }

    private sealed record Batch(TimeSpan Deadline, List<Take> Requests, Completion<IReadOnlyList<ReplyAt<Decision>>?> Decisions);
}
