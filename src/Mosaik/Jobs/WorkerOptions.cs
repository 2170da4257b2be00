using Mosaik.Jobs.Protocol;
using Mosaik.Networking;

namespace Mosaik.Jobs;

/// <summary>The options of a worker. They may differ between nodes, and apply to the attempts that this worker runs.</summary>
public sealed record WorkerOptions
{
    /// <summary>
    /// The consumer group of the worker. Each group receives every job, and the workers of one group compete for it. The default is
    /// <c>default</c>.
    /// </summary>
    public string ConsumerGroup { get; init; } = "default";

    /// <summary>The maximum number of jobs that the worker runs concurrently on this node, up to 1,024. The default is 1.</summary>
    public int Concurrency { get; init; } = 1;

    /// <summary>The number of the attempt whose exception makes a job a dead letter. The default is 10.</summary>
    public int MaxAttempts { get; init; } = 10;

    /// <summary>
    /// How often a process may crash or lose its lease while it holds a job before that job becomes a dead letter. The default is 4. The
    /// minimum is 3, because the job that causes the crashes is separated from the others only after the second one.
    /// </summary>
    public int MaxCrashes { get; init; } = 4;

    /// <summary>The delay before the first retry. It doubles with each attempt, minus up to 20% of jitter. The default is 1 s.</summary>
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
