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
    /// Canceled when the worker stops, or when this process can no longer renew its lease on its jobs. Throw an exception to return an
    /// unfinished job to the queue. If the handler returns normally, the job is treated as completed, even after cancellation.
    /// </param>
    /// <returns>A task that represents the work.</returns>
    Task RunAsync(Job<T> job, CancellationToken cancellationToken);
}
