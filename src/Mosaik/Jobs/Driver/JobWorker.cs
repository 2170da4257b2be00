using Mosaik.Collections.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Services.Driver;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>
/// A local worker together with the application's job handlers. <paramref name="prepare"/> deserializes a job and selects its handler, and
/// throws if this release cannot do so.
/// </summary>
internal sealed class JobWorker(WorkerOptions options, Func<JobExecution, PreparedHandler> prepare, TaskScheduler scheduler)
    : LocalWorker(new WorkerOffer(options.ConsumerGroup, options.Concurrency, options.MaxCrashes))
{
    /// <summary>The work queue handle that started this worker.</summary>
    public object? Owner { get; init; }

    public required ServiceRegistry Services { get; init; }

    public WorkerOptions Options => options;

    public Func<JobExecution, PreparedHandler> Prepare => prepare;

    public override Subscription? Subscription { get; } = options.CreateSubscription();

    public Completion Stopped { get; } = new(scheduler);

    /// <summary>The attempts whose handler has ignored its timeout and is still running. Guarded by the driver's lock.</summary>
    public List<LocalAttempt> AbandonedAttempts { get; } = [];
}

/// <summary>The handler and the retry policy for one type of job.</summary>
internal sealed record JobRoute<T>(WorkerOptions Policy, Func<Job<T>, CancellationToken, Task> RunAsync)
{
    /// <summary>Returns a route whose handler sees the writes that preceded each attempt, unless it allows stale reads.</summary>
    public JobRoute<T> WithReadScopes(bool allowsStaleReads)
    {
        var profile = allowsStaleReads ? null : new ReadProfile();
        return this with { RunAsync = RunInScopeAsync };

        async Task RunInScopeAsync(Job<T> job, CancellationToken cancellationToken)
        {
            using var scope = ReadScope.Begin();
            await scope.PrepareAsync(profile, cancellationToken).ConfigureAwait(false);
            await RunAsync(job, cancellationToken).ConfigureAwait(false);
        }
    }
}

/// <summary>A handler that is bound to one deserialized job, and its retry policy.</summary>
internal readonly record struct PreparedHandler(WorkerOptions Policy, Func<CancellationToken, Task> RunAsync);
