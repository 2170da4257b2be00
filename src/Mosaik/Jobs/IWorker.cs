namespace Mosaik.Jobs;

/// <summary>Processes the jobs of a work queue. The .NET host creates an instance in a new dependency injection scope for each attempt.</summary>
/// <typeparam name="T">The type of the jobs' payload.</typeparam>
public interface IWorker<T>
{
    /// <summary>
    /// Processes a job. The job is completed if the method returns, and retried if the method throws. The same job may be delivered more
    /// than once.
    /// </summary>
    /// <param name="job">The job.</param>
    /// <param name="cancellationToken">
    /// Canceled when the drain timeout of a stopping worker or the attempt's timeout expires, when the job is canceled, or when this
    /// process can no longer renew its lease. A handler that returns after the cancellation has not completed its job, unless the handler
    /// has called <see cref="Job{T}.CompleteAsync"/>.
    /// </param>
    /// <returns>A task that represents the work.</returns>
    Task RunAsync(Job<T> job, CancellationToken cancellationToken);
}
