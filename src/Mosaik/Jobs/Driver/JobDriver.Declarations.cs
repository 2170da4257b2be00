using Mosaik.Groups;
using Mosaik.Jobs.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

// Subscribes to the job types that this process uses before its workers have started. JobSessionCore.Declarations.cs has the rules.
internal sealed partial class JobDriver
{
    private volatile bool _hasSubscriptionFailed;

    /// <summary>Whether an outbox must call <see cref="SubscribeAsync"/> before it commits a job.</summary>
    public bool MustSubscribe
    {
        get
        {
            lock (SyncRoot)
            {
                if (!_session.LacksSubscription && (_hasSubscriptionFailed || !_session.HasUnsentSubscription))
                    return false;
            }

            return !IsClosing && !Group.IsAwaitingReplicas; // a queue that has not been bootstrapped has no subscriptions
        }
    }

    /// <summary>Declares a worker that starts later, so that its consumer group misses no job that this process enqueues meanwhile.</summary>
    public void DeclareWorker(WorkerOptions options)
    {
        lock (SyncRoot)
            _session.DeclareWorker(options.ConsumerGroup, [.. options.Types]);
    }

    /// <inheritdoc cref="JobSessionCore.UseType"/>
    public void UseType(string? type)
    {
        lock (SyncRoot)
        {
            if (!_session.UseType(type))
                return;
        }

        Wake();
    }

    /// <summary>Waits until the queue has the types that this process has used, because a replica of an earlier release may forward their jobs.</summary>
    /// <exception cref="GroupOfflineException">The queue is offline, and would drop a job of such a type.</exception>
    public async ValueTask SubscribeAsync(CancellationToken cancellationToken)
    {
        if (!MustSubscribe)
            return;
        try
        {
            await ExecuteOperationAsync(RequestQueue.NoOpOperation, cancellationToken).ConfigureAwait(false);
        }
        catch (GroupOfflineException) when (!Read(_ => _session.LacksSubscription))
        {
            // An outbox must work while its queue is offline. The session subscribes as soon as the queue is online.
            _hasSubscriptionFailed = true;
        }
    }

    /// <summary>Blocks on <see cref="SubscribeAsync"/>, for a synchronous commit.</summary>
    public void Subscribe()
    {
        // A simulation has only one thread, on which the queue could not reply.
        if (MustSubscribe && Context.Scheduler is not IContinuationScheduler)
            NodeWork.Block(() => SubscribeAsync(CancellationToken.None).AsTask());
    }
}
