using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

// Starts, suspends and stops the local workers, and receives the results of their handlers.
internal sealed partial class JobDriver
{
    private static readonly TimeSpan DefaultDrainTimeout = TimeSpan.FromSeconds(2), ReadinessInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan LeaveTimeout = TimeSpan.FromSeconds(1);

    public bool IsClosing => _isDisposing || IsClosed;

    /// <summary>
    /// Describes a collection or group of this node that is not ready, or returns null. The queue itself is excluded, because its lease
    /// already decides whether a job may start.
    /// </summary>
    public string? FindUnusableComponent() => Context.Discovery.Driver.Readiness.FindUnusable(Context.Now, except: Group.Readiness);

    /// <summary>Runs a worker until the token is canceled or the queue is closed, and then waits for the running handlers to return.</summary>
    public async Task ProcessAsync(JobWorker worker, CancellationToken cancellationToken)
    {
        lock (Gate)
        {
            ThrowIfClosed();
            if (_session.Workers.Any(other => other.Offer.Group == worker.Offer.Group))
                throw new InvalidOperationException(
                    $"This node already has a worker in the consumer group \"{worker.Offer.Group}\" of the work queue \"{Name}\". "
                    + "Raise its Concurrency, or use another ConsumerGroup.");
            if (_session.Workers.Count == JobLimits.Groups)
                throw TooManyGroups();
            _session.AddWorker(worker);
        }

        Wake();
        using (cancellationToken.Register(() => Stop(worker, TimeSpan.MaxValue)))
            await worker.Stopped.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        if (worker.IsRejected)
            throw TooManyGroups();
        if (Failure is { } failure)
            throw failure;
    }

    /// <summary>
    /// Settles a job (reports its result) from within a running handler. Returns true once the queue has recorded the result, or false if
    /// this process has lost its lease on the job.
    /// </summary>
    public ValueTask<bool> SettleAsync(JobExecution execution, Outcome outcome, TimeSpan delay, string error)
    {
        var settled = new Completion<bool>(Context.Scheduler);
        lock (Gate)
        {
            if (execution.Attempt.Worker is JobWorker worker && worker.Abandoned.Contains(execution.Attempt))
                return new(false);
            if (!_session.Settle(execution.Attempt, outcome, delay, error))
                throw new InvalidOperationException("The job already has a result. Call only one of CompleteAsync, PostponeAsync and FailAsync, before the handler returns.");
            execution.Settled = settled;
            if (execution.Attempt.IsLost)
                settled.TrySetResult(false);
        }

        Wake();
        return settled.WaitAsync();
    }

    /// <summary>
    /// Called when a handler has returned. Reports the given result, unless the handler has already reported a result explicitly.
    /// </summary>
    public void Finish(LocalAttempt attempt, Outcome outcome, TimeSpan delay, string error)
    {
        lock (Gate)
        {
            _session.Settle(attempt, outcome, delay, error);
            (attempt.Worker as JobWorker)?.Abandoned.Remove(attempt);
            _session.OnHandlerReturned(attempt);
            if (IsClosed)
                OnClosed(); // the driver's loop has exited, so do the cleanup here
        }

        Wake();
    }

    /// <summary>Waits until the workers started by the given queue handle have stopped, for at most <see cref="StopTimeout"/>.</summary>
    public async Task WaitForWorkersAsync(object owner)
    {
        var workers = LimitDraining(owner, DefaultDrainTimeout);
        await Task.WhenAll(workers.Select(static worker => worker.Stopped.WaitAsync().AsTask()))
            .WaitAsync(StopTimeout, Context.TimeProvider).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>
    /// Stops the workers that the application has left running when its node shuts down. The queue would otherwise keep assigning jobs to
    /// this node until its lease expires. The wait is short, because the node needs most of its shutdown timeout to hand over its votes.
    /// </summary>
    public async Task StopRemainingWorkersAsync()
    {
        var workers = Group.IsOnline ? Read(_ => _session.Workers.Cast<JobWorker>().Where(static worker => !worker.IsStopping).ToArray()) : [];
        foreach (var worker in workers)
            Stop(worker, LeaveTimeout / 2);
        await Task.WhenAll(workers.Select(static worker => worker.Stopped.WaitAsync().AsTask()))
            .WaitAsync(LeaveTimeout, Context.TimeProvider).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Limits the drain timeout of a handle's stopping workers, and returns those workers.</summary>
    public JobWorker[] LimitDraining(object owner, TimeSpan limit)
    {
        var workers = Read(_ => _session.Workers.Cast<JobWorker>().Where(worker => worker.Owner == owner && worker.IsStopping).ToArray());
        foreach (var worker in workers)
            Stop(worker, limit);
        return workers;
    }

    /// <summary>Reports the failure of an attempt whose handler has ignored its timeout. The handler keeps its slot until it returns.</summary>
    public void Abandon(LocalAttempt attempt, Outcome outcome, TimeSpan delay, string error)
    {
        lock (Gate)
        {
            if (_session.Settle(attempt, outcome, delay, error))
                (attempt.Worker as JobWorker)?.Abandoned.Add(attempt);
        }

        Wake();
    }

    private void Stop(JobWorker worker, TimeSpan limit)
    {
        var until = Context.Now + TimeMath.Min(limit, worker.Options.DrainTimeout ?? DefaultDrainTimeout);
        lock (Gate)
        {
            if (!worker.IsStopping || until < worker.DrainsUntil)
                (worker.IsStopping, worker.DrainsUntil) = (true, until);
        }

        Wake();
    }

    /// <summary>Returns whether the workers may take jobs, or null if there is no worker. Other components are checked outside the lock.</summary>
    private bool? CheckWorkerReadiness()
    {
        lock (Gate)
        {
            if (_session.Workers.Count == 0)
                return null;
        }

        return FindUnusableComponent() is null;
    }
}
