namespace Mosaik.Jobs;

/// <summary>Wraps each attempt of a job in the .NET host, for example to restore the tenant and the user from <see cref="Job{T}.Headers"/>.</summary>
/// <typeparam name="T">The payload type of the queue.</typeparam>
public interface IJobMiddleware<T>
{
    /// <summary>Processes an attempt. Returning completes the job and throwing retries the job, as in a handler.</summary>
    /// <param name="job">The job.</param>
    /// <param name="runNext">Creates and runs the next middleware or the handler, in the same dependency injection scope.</param>
    /// <param name="cancellationToken">The token that the handler also receives.</param>
    /// <returns>A task that represents the work.</returns>
    Task RunAsync(Job<T> job, Func<Task> runNext, CancellationToken cancellationToken);
}
