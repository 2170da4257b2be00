using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>Explains why writes and conditions wait, and reports writes that wait for long.</content>
internal sealed partial class ProducerDriver<T>
{
    /// <summary>Throttling is detected again after each 10 s of net waiting, which takes longer if the writers also run.</summary>
    private static readonly TimeSpan ThrottlingNoticeTime = 3 * FanOutCore.ThrottlingReportDelay;

    private readonly WaitLog _waits;
    private (TimeSpan At, string Consumers)? _lastThrottling;
    private bool _hasLongWaitingWrites;
    private (PeerId Consumer, CloseCode Code)? _lastRefusal; // until that consumer is accepted
    private IDisposable? _writeWatch; // started by the first write that waits while the producer is offline

    /// <summary>Why a write would wait now, or null if it would not.</summary>
    public string? WaitReason
    {
        get
        {
            lock (_lock)
            {
                if (_isClosed || (_isOnline && _sendQueue.Count == 0 && HasCapacity))
                    return null;
                if (_isOnline)
                    return DescribeThrottling(FindBlockingSubscription()?.DescribeBlockers() ?? DescribeBlockingConsumers());
            }

            return When.Online().WaitReason; // takes the channel set's lock, which must not be taken under this lock
        }
    }

    public override Finding? Diagnose()
    {
        if (_options.Framing is not null) // a broadcast
            return null;
        bool hasWaitingWrites;
        lock (_lock)
        {
            if (_isOnline)
            {
                if (_context.Now - _core.BlockedSince >= FanOutCore.BlockedReportDelay)
                    return StreamHealth.CreateStalled(StreamId, DescribeThrottling(DescribeBlockingConsumers()));
                return _lastThrottling is var (at, consumers) && _context.Now - at < ThrottlingNoticeTime
                    ? StreamHealth.CreateThrottled(StreamId, DescribeThrottling(consumers))
                    : null;
            }

            hasWaitingWrites = _hasLongWaitingWrites && _sendQueue.Count > 0;
        }

        // An application may also wait for a condition before its first write.
        return (hasWaitingWrites || _waits.HasOverdueWaits) && WaitReason is { } reason ? StreamHealth.CreateOffline(StreamId, reason) : null;
    }

    private string DescribeThrottling(string consumers) => $"The producer of stream {Name} is throttled by {consumers}.";

    private IEnumerable<string> DescribeMissingConsumers()
    {
        (PeerId Consumer, CloseCode Code)? refusal;
        bool isHoldingSubscriptions;
        lock (_lock)
            (refusal, isHoldingSubscriptions) = (_lastRefusal, _participants is not null && _releaseDeadline is not null);
        if (isHoldingSubscriptions)
            yield return "The producer is new, and waits briefly for more consumers to connect.";
        else if (refusal is var (consumer, code))
            yield return $"The producer has rejected consumer {consumer:N}: {code}.";
        else if (_context.Discovery.Catalog.PeersCount > 0)
            yield return "Check that a consumer uses the same stream name and format, and that its access rules allow this node. "
                + "A consumer whose message type differs names the difference in its own log.";
        if (_context.IgnoredLocalStreams.Any(consumer => Ids.Contains(consumer.Value)))
            yield return "To deliver to the consumer on this node, set IncludeOwnNode in its options.";
        foreach (var cause in _context.Discovery.Driver.GetLikelyCauses())
            yield return cause;
    }

    /// <summary>Names the consumers whose full backlogs block the senders. The caller must hold the lock.</summary>
    private string DescribeBlockingConsumers()
    {
        var consumers = _subscriptions.Where(s => _core.BlocksSenders(s.Backlog)).Select(static s => s.ConsumerId).ToList();
        return consumers.Count switch
        {
            0 => "earlier writes",
            1 => $"consumer {consumers[0]:N}",
            _ => $"consumer {consumers[0]:N} and {consumers.Count - 1} more",
        };
    }

    private async ValueTask FlushSubscriptionAsync(OutgoingSubscription<T> subscription, Completion? written, CancellationToken cancellationToken)
    {
        try
        {
            if (written is not null)
                await written.WaitAsync(cancellationToken).ConfigureAwait(false);
            await subscription.WaitAllAcknowledgedAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            throw WaitReasons.CreateCanceled(DescribeFlush(subscription), cancellationToken);
        }
    }

    private string DescribeFlush(OutgoingSubscription<T> subscription) =>
        $"Consumer {subscription.ConsumerId:N} has not acknowledged all messages of stream {Name}.";

    private void ReportWaitingWrites()
    {
        lock (_lock)
        {
            if (_sendQueue.Count == 0)
            {
                StopWatchingWrites(); // the writes were canceled
                return;
            }

            _hasLongWaitingWrites = true;
        }

        _waits.Report(
            LogLevel.Warning, () => When.Online().WaitReason, reason => StreamsLog.WriteWaits(_context.Logger, Name, WaitLog.Delay.TotalSeconds, reason));
    }

    /// <summary>The caller must hold the lock.</summary>
    private void StopWatchingWrites()
    {
        _writeWatch?.Dispose();
        _writeWatch = null;
        _hasLongWaitingWrites = false;
    }

    /// <summary>Reports backpressure, which usually consists of many short waits.</summary>
    private void ReportThrottling()
    {
        string? blockingConsumers;
        lock (_lock)
        {
            blockingConsumers = _core.TryReportThrottling(_context.Now) ? DescribeBlockingConsumers() : null;
            if (blockingConsumers is not null)
                _lastThrottling = (_context.Now, blockingConsumers);
        }

        if (blockingConsumers is not null && _logLimiter.ShouldLog("throttled", out _))
            StreamsLog.Throttled(_context.Logger, Name, blockingConsumers, FanOutCore.ThrottlingReportDelay.TotalSeconds);
    }
}
