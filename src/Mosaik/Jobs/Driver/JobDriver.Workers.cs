using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

// Starts and stops the local workers of a work queue, and receives their results.
// - A worker runs the application's handler for the jobs of one consumer group. Its Offer tells the queue which consumer group that is.
// - An attempt is one run of a job. To settle an attempt is to report its result.
// - A stopping worker drains: it takes no new jobs, and its running handlers get a limited time to finish.
// - _session tracks this process's workers and attempts. The process may run jobs only while it holds a lease from the queue.
// The driver's Group is the queue's Raft group.
internal sealed partial class JobDriver
{
    private static readonly TimeSpan DefaultDrainTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ReadinessPollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ShutdownWorkerTimeout = TimeSpan.FromSeconds(1);

    public bool IsClosing => _isDisposing || IsClosed;

    /// <summary>
    /// Describes a collection or group of this node that is not ready, or returns null. The queue itself is excluded, because its lease
    /// already decides whether a job may start.
    /// </summary>
    public string? DescribeUnusableComponent() =>
        Context.Discovery.Driver.Readiness.DescribeUnusableComponent(Context.Now, excludedComponent: Group.Readiness);

    /// <summary>Runs a worker until the token is canceled or the queue is closed, and then waits for the running handlers to return.</summary>
    public async Task ProcessAsync(JobWorker worker, CancellationToken cancellationToken)
    {
        lock (SyncRoot)
        {
            ThrowIfClosed();
            if (_session.Workers.Any(other => other.Offer.Group == worker.Offer.Group))
                throw new InvalidOperationException(
                    $"This node already has a worker in the consumer group \"{worker.Offer.Group}\" of the work queue \"{Name}\". "
                    + "Raise its Concurrency, or use another ConsumerGroup.");
            if (_session.Workers.Count == JobLimits.MaxConsumerGroups)
                throw CreateTooManyGroupsException();
            _session.AddWorker(worker);
        }

        Wake();
        using (cancellationToken.Register(() => Stop(worker, TimeSpan.MaxValue)))
            await worker.Stopped.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        if (worker.IsRejected) // the queue could not create the worker's consumer group
            throw CreateTooManyGroupsException();
        if (Failure is { } failure)
            throw failure;
    }

    /// <summary>
    /// Settles a job (reports its result) from within a running handler. Returns true once the queue has recorded the result, or false if
    /// this process has lost its lease on the job.
    /// </summary>
    public ValueTask<bool> SettleAsync(JobExecution execution, Outcome outcome, TimeSpan delay, string error)
    {
        var completion = new Completion<bool>(Context.Scheduler);
        lock (SyncRoot)
        {
            if (execution.Attempt.Worker is JobWorker worker && worker.AbandonedAttempts.Contains(execution.Attempt))
                return new(false); // the handler has ignored its timeout, and Abandon has already reported a failure
            if (!_session.Settle(execution.Attempt, outcome, delay, error))
                throw new InvalidOperationException(
                    "The job already has a result. Call only one of CompleteAsync, PostponeAsync and FailAsync, before the handler returns.");
            execution.SettlementCompletion = completion;
            if (execution.Attempt.IsLeaseLost)
                completion.TrySetResult(false);
        }

        Wake();
        return completion.WaitAsync();
    }

    /// <summary>
    /// Called when a handler has returned. Reports the given result, unless the handler has already reported a result explicitly.
    /// </summary>
    public void OnHandlerReturned(LocalAttempt attempt, Outcome outcome, TimeSpan delay, string error)
    {
        lock (SyncRoot)
        {
            _session.Settle(attempt, outcome, delay, error);
            (attempt.Worker as JobWorker)?.AbandonedAttempts.Remove(attempt);
            _session.OnHandlerExited(attempt);
            if (IsClosed)
                OnClosed(); // the driver's loop has exited, so do the cleanup here
        }

        Wake();
    }

    /// <summary>Called instead of <see cref="OnHandlerReturned"/> for a handler that must start again in this process, if that is possible.</summary>
    public bool TryPostponeLocally(LocalAttempt attempt, TimeSpan delay, bool awaitsOwnQueue)
    {
        lock (SyncRoot)
        {
            if (!_session.TryPostponeLocally(attempt, Context.Now + delay, awaitsOwnQueue))
                return false;
        }

        Wake();
        return true;
    }

    /// <summary>Waits until the workers started by the given queue handle have stopped, for at most <see cref="StopTimeout"/>.</summary>
    public async Task WaitForWorkersAsync(object queueHandle)
    {
        var workers = LimitDrainTime(queueHandle, DefaultDrainTimeout);
        await Task.WhenAll(workers.Select(static worker => worker.Stopped.WaitAsync().AsTask()))
            .WaitAsync(StopTimeout, Context.TimeProvider).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Stops the workers that the application has left running when its node shuts down. The queue would otherwise keep assigning jobs to
    /// this node until its lease expires. The wait is short, because the node needs most of its shutdown timeout to leave its Raft groups.
    /// </summary>
    public async Task StopRemainingWorkersAsync()
    {
        var workers = Group.IsOnline ? Read(_ => _session.Workers.Cast<JobWorker>().Where(static worker => !worker.IsStopping).ToArray()) : [];
        foreach (var worker in workers)
            Stop(worker, maxDrainTime: ShutdownWorkerTimeout / 2); // leaves the other half for the worker to stop after the drain
        await Task.WhenAll(workers.Select(static worker => worker.Stopped.WaitAsync().AsTask()))
            .WaitAsync(ShutdownWorkerTimeout, Context.TimeProvider).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Limits the drain timeout of a handle's stopping workers, and returns those workers.</summary>
    public JobWorker[] LimitDrainTime(object queueHandle, TimeSpan maxDrainTime)
    {
        var workers = Read(_ => _session.Workers.Cast<JobWorker>().Where(worker => worker.Owner == queueHandle && worker.IsStopping).ToArray());
        foreach (var worker in workers)
            Stop(worker, maxDrainTime);
        return workers;
    }

    /// <summary>
    /// Reports the failure of an attempt whose handler has ignored its timeout. The handler counts toward the worker's concurrency limit
    /// until it returns.
    /// </summary>
    public void Abandon(LocalAttempt attempt, Outcome outcome, TimeSpan delay, string error)
    {
        lock (SyncRoot)
        {
            if (_session.Settle(attempt, outcome, delay, error))
                (attempt.Worker as JobWorker)?.AbandonedAttempts.Add(attempt);
        }

        Wake();
    }

    private void Stop(JobWorker worker, TimeSpan maxDrainTime)
    {
        var deadline = Context.Now + TimeMath.Min(maxDrainTime, worker.Options.DrainTimeout ?? DefaultDrainTimeout);
        lock (SyncRoot)
        {
            if (!worker.IsStopping || deadline < worker.DrainDeadline)
                worker.DrainDeadline = deadline;
            worker.IsStopping = true;
        }

        Wake();
    }

    /// <summary>Returns whether the workers may take jobs, or null if there is no worker. Other components are checked outside the lock.</summary>
    private bool? CheckWorkerReadiness()
    {
        lock (SyncRoot)
        {
            if (_session.Workers.Count == 0)
                return null;
        }

        return DescribeUnusableComponent() is null;
    }
}
