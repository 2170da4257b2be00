using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
using Mosaik.Streams.Driver.Sharing;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Waiting;

namespace Mosaik.Streams.Driver;

/// <content>Waits until the shared subscriptions have finished their messages, for a flush or before the producer closes.</content>
internal sealed partial class ProducerDriver<T>
{
    private MessagesLostException? _unflushedLoss; // of a forgotten subscription

    public override async Task<bool> FinishSharedAsync(FinishingWait wait, CancellationToken cancellationToken)
    {
        List<(SharingCore Core, Completion Finished)> waits;
        long acceptedCount;
        lock (_lock)
        {
            acceptedCount = _acceptedCount;
            waits = [.. _shared.Where(static s => s.Core.Count > 0).Select(static s => (s.Core, s.Drains.GetOrAddWaiter(s.Core.AcceptedCount)))];
        }

        var results = await Task.WhenAll(waits.Select(item => WaitWhileProgressingAsync(
            item.Finished.WaitAsync(CancellationToken.None).AsTask(), () => GetProgress(item.Core), hasFailed: () => IsFutile(item.Core)))).ConfigureAwait(false);
        return results.Contains(true);

        long GetProgress(SharingCore core)
        {
            lock (_lock)
                return core.AcceptedCount - core.Count;
        }

        bool IsFutile(SharingCore core)
        {
            lock (_lock)
            {
                return cancellationToken.IsCancellationRequested || (core.Members.Count == 0 && wait != FinishingWait.EvenIfVacant)
                    || (wait == FinishingWait.UntilWrite && _acceptedCount != acceptedCount);
            }
        }
    }

    /// <summary>Records what a flush must wait for, or returns null if there is nothing. The caller must hold the lock.</summary>
    private List<SharedFlush>? BeginSharedFlush() => _shared.Length == 0 && _unflushedLoss is null
        ? null
        : [.. _shared.Select(static s => new SharedFlush(s, s.Core.AcceptedCount, s.FlushedLossCount, s.Core.Count > 0 ? s.Flushes.GetOrAddWaiter(s.Core.AcceptedCount) : null))];

    private async ValueTask FlushSharedAsync(List<SharedFlush> flushes, CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _unflushedLoss, null) is { } earlierLoss)
            throw earlierLoss;
        flushes.ForEach(ThrowIfLost);
        foreach (var flush in flushes)
        {
            if (flush.Finished is { IsCompleted: false } finished)
                await WaitForFlushAsync(flush.Subscription, finished, cancellationToken).ConfigureAwait(false);
            ThrowIfLost(flush);
        }
    }

    private void ThrowIfLost(SharedFlush flush)
    {
        var subscription = flush.Subscription;
        lock (_lock)
        {
            if (subscription.FindLoss(Name, flush.KnownLossCount) is not { } loss)
                return;

            subscription.CompleteFlushes(); // the other pending flushes fail too

            // The writer of a message that this flush does not cover has yet to flush, and must not succeed either.
            if (subscription.Core.LastLoss.Position < flush.Position)
                subscription.FlushedLossCount = subscription.Core.LostCount;
            throw loss;
        }
    }

    private async ValueTask WaitForFlushAsync(SharedSubscription subscription, Completion finished, CancellationToken cancellationToken)
    {
        lock (_lock)
            subscription.PendingFlushCount++;
        try
        {
            using var watch = _waits.Watch(() => _waits.Report(LogLevel.Warning, DescribeWait));
            await finished.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            throw WaitReasons.CreateCanceled(DescribeWait(), cancellationToken);
        }
        finally
        {
            lock (_lock)
                subscription.PendingFlushCount--;
        }

        string DescribeWait()
        {
            lock (_lock)
                return SharingHealth.DescribeFlush(subscription.Core, Name, _isOnline);
        }
    }

    /// <summary>Waits while the members make progress, gives up the messages that remain, and closes the members' links.</summary>
    private async Task DrainSharedAsync()
    {
        await FinishSharedAsync(FinishingWait.WhileServed, CancellationToken.None).ConfigureAwait(false);
        OutgoingMember<T>[] links;
        lock (_lock)
        {
            _isSharingClosed = true;
            links = [.. _memberLinks.Values];
            Array.ForEach(_shared, static subscription => subscription.Core.Close());
        }

        ApplySharingEffects();
        _sharingSignal?.Set();
        await (_sharingLoop ?? Task.CompletedTask).ConfigureAwait(false);
        foreach (var link in links)
            await link.WhenClosedAsync().ConfigureAwait(false);
        ReportForgotten();
        RecordGauges();
        foreach (var subscription in _shared)
            LogAbandoned(subscription, isLastChance: true);
    }

    private readonly record struct SharedFlush(SharedSubscription Subscription, long Position, long KnownLossCount, Completion? Finished);
}
