namespace Mosaik.Jobs;

/// <summary>Processes the jobs of a work queue. The .NET host creates an instance in a new dependency injection scope for each attempt.</summary>
/// <typeparam name="T">The type of the jobs' payload.</typeparam>
public interface IWorker<T>
{
    /// <summary>Processes a job. Returning completes the job, and throwing retries it. The method must tolerate a job that has run before.</summary>
    /// <param name="job">The job.</param>
    /// <param name="cancellationToken">
    /// Is canceled when the worker stops, or when this process can no longer renew its lease. Throw to return an unfinished job to the
    /// queue; a handler that returns normally has completed its job, even after a cancellation.
    /// </param>
    /// <returns>A task that represents the work.</returns>
    Task RunAsync(Job<T> job, CancellationToken cancellationToken);
}
