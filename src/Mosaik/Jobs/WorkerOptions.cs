using Mosaik.Jobs.Protocol;
using Mosaik.Networking;

namespace Mosaik.Jobs;

/// <summary>The options of a worker. They may differ between nodes, and apply to the attempts that this worker runs.</summary>
public sealed record WorkerOptions
{
    /// <summary>
    /// The consumer group of the worker. Each group receives every job, and the workers within a group compete for the jobs. The default is
    /// <c>default</c>.
    /// </summary>
    public string ConsumerGroup { get; init; } = "default";

    /// <summary>The maximum number of jobs that the worker runs concurrently on this node, up to 1,024. The default is 1.</summary>
    public int Concurrency { get; init; } = 1;

    /// <summary>
    /// The maximum number of attempts. If the handler throws on the last attempt, the job becomes a dead letter. The default is 10.
    /// </summary>
    public int MaxAttempts { get; init; } = 10;

    /// <summary>
    /// A job becomes a dead letter after it has been interrupted this many times by a process crash or a lost lease. The default is 4. The
    /// minimum is 3, because the queue starts to isolate the job that causes the crashes only after the second crash.
    /// </summary>
    public int MaxCrashes { get; init; } = 4;

    /// <summary>
    /// The delay before the first retry. The delay doubles with each attempt, and random jitter reduces it by up to 20%. The default is 1
    /// s.
    /// </summary>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The longest delay before a retry. The default is 1 hour.</summary>
    public TimeSpan MaxRetryDelay { get; init; } = TimeSpan.FromHours(1);

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.NotNull(ConsumerGroup);
        OptionCheck.Name(ConsumerGroup, nameof(ConsumerGroup));
        OptionCheck.Within(Concurrency, 1, JobLimits.Concurrency);
        OptionCheck.AtLeast(MaxAttempts, 1);
        OptionCheck.AtLeast(MaxCrashes, JobTableCore.SuspectCrashes + 1);
        OptionCheck.NotNegative(RetryDelay);
        OptionCheck.PositiveUpTo(365, MaxRetryDelay);
        OptionCheck.Require(RetryDelay <= MaxRetryDelay, nameof(RetryDelay), $"must be at most {nameof(MaxRetryDelay)}");
    }
}
