using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>Waits for the receivers of a closed stream (docs/protocol/streams.md#shutdown).</content>
internal sealed partial class ProducerDriver<T>
{
    private static readonly TimeSpan ObserverDrainTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The longest time for which a closing stream waits, or null to wait while its receivers make progress.</summary>
    private TimeSpan? DrainLimit => _options.DrainTimeout ?? _context.Options.ChosenDrainTimeout;

    internal bool HasUnacknowledged(Backlog backlog)
    {
        lock (_lock)
            return backlog.WaitingCount + backlog.GetUnacknowledged().Count > 0;
    }

    /// <summary>Waits for a task while a receiver makes progress, within the drain timeout and the node's shutdown time. Returns whether it has completed.</summary>
    /// <param name="done">Completes when the receiver has everything.</param>
    /// <param name="getProgress">Returns a number that changes with each progress. It is called without the lock.</param>
    /// <param name="core">Other time limits than the default ones.</param>
    /// <param name="hasFailed">Returns whether the receiver's node has failed.</param>
    private async Task<bool> WaitWhileProgressingAsync(Task done, Func<long> getProgress, DrainCore? core = null, Func<bool>? hasFailed = null)
    {
        core ??= new DrainCore(_context.Now, DrainLimit, DrainCore.DefaultStallTimeout);
        while (!done.IsCompleted && !_context.DrainToken.IsCancellationRequested && hasFailed?.Invoke() != true
            && core.GetRemainingTime(_context.Now, getProgress()) is { Ticks: > 0 } remaining)
        {
            using var step = new Deadline(_context.TimeProvider, TimeMath.Min(remaining, PeerCheckInterval), "Draining", cancellationToken: _context.DrainToken);
            try
            {
                await done.WaitAsync(step.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                // It is time for the next check.
            }
        }

        return done.IsCompleted;
    }

    /// <summary>Waits for the consumers to receive the accepted messages, and closes all subscriptions.</summary>
    private Task DrainAsync()
    {
        OutgoingSubscription<T>[] subscriptions;
        lock (_lock)
            subscriptions = [.. _subscriptions];
        return Task.WhenAll(subscriptions.Select(DrainAsync));
    }

    private async Task DrainAsync(OutgoingSubscription<T> subscription)
    {
        subscription.BeginDrain();
        var stallTimeout = _options.StallTimeout == Timeout.InfiniteTimeSpan ? DrainCore.DefaultStallTimeout : _options.StallTimeout;
        var core = new DrainCore(_context.Now, DrainLimit ?? (subscription.IsObserver ? ObserverDrainTimeout : null), stallTimeout);
        var closed = subscription.WhenClosedAsync().AsTask();
        if (!await WaitWhileProgressingAsync(closed, GetProgress, core, () => DrainLimit is null && subscription.CheckPeer() != PeerState.Answering).ConfigureAwait(false))
            subscription.AbortDrain();
        await closed.ConfigureAwait(false);

        long GetProgress()
        {
            lock (_lock)
                return subscription.Backlog.LastProgressAt.Ticks ^ subscription.AcknowledgedBytes;
        }
    }
}
