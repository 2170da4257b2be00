using Mosaik.Jobs.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>A worker with its handler.</summary>
/// <param name="options">Its options.</param>
/// <param name="prepare">Deserializes a job, or throws, and returns the call of the handler.</param>
/// <param name="scheduler">The node's scheduler.</param>
internal sealed class JobWorker(WorkerOptions options, Func<JobExecution, Func<CancellationToken, Task>> prepare, TaskScheduler scheduler)
    : LocalWorker(new Offer(options.ConsumerGroup, options.Concurrency, options.MaxCrashes))
{
    /// <summary>The handle that has started the worker.</summary>
    public object? Owner { get; init; }

    public WorkerOptions Options => options;

    public Func<JobExecution, Func<CancellationToken, Task>> Prepare => prepare;

    public Completion Stopped { get; } = new(scheduler);
}
