using Mosaik.Jobs.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>A local worker together with the application's job handler.</summary>
/// <param name="options">The worker's options.</param>
/// <param name="prepare">Deserializes a job and returns a delegate that invokes the handler. Throws if the job cannot be deserialized.</param>
/// <param name="scheduler">The node's scheduler.</param>
internal sealed class JobWorker(WorkerOptions options, Func<JobExecution, Func<CancellationToken, Task>> prepare, TaskScheduler scheduler)
    : LocalWorker(new Offer(options.ConsumerGroup, options.Concurrency, options.MaxCrashes))
{
    /// <summary>The work queue handle that started this worker.</summary>
    public object? Owner { get; init; }

    public WorkerOptions Options => options;

    public Func<JobExecution, Func<CancellationToken, Task>> Prepare => prepare;

    public override Subscription? Subscription { get; } = options.CreateSubscription();

    public Completion Stopped { get; } = new(scheduler);
}
