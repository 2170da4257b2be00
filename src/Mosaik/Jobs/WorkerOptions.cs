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

    /// <summary>
    /// The job types (see <see cref="JobOptions.Type"/>) to which the consumer group subscribes, up to 256. The group receives the types of
    /// all its workers, and keeps the subscription while its workers are down. The default, an empty list, subscribes to all types.
    /// </summary>
    public IReadOnlyList<string> Types { get; init; } = [];

    /// <summary>
    /// The quota of the consumer group. A job that would exceed the quota fails immediately with <see cref="WorkQueueFullException"/>. If
    /// null (the default), a group that has <see cref="Types"/> and shares the queue may hold as many bytes as the queue has free.
    /// </summary>
    public long? MaxBytes { get; init; }

    /// <summary>How long the consumer group keeps a dead letter. If null (the default), dead letters are kept until they are removed.</summary>
    public TimeSpan? DeadLetterRetention { get; init; }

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
        OptionCheck.NoNulls(Types);
        OptionCheck.Require(
            Types.Count <= JobLimits.Types && Types.All(static type => JobText.Fits(type, JobLimits.TextLength)),
            nameof(Types), $"must have at most {JobLimits.Types} names of 1 to {JobLimits.TextLength} characters");
        OptionCheck.Require(MaxBytes is null or >= 1024, nameof(MaxBytes), "must be null or at least 1024");
        OptionCheck.Require(
            DeadLetterRetention?.TotalMilliseconds is null or (>= 1 and <= JobLimits.DelayMs), nameof(DeadLetterRetention), "must be null, or between 1 ms and 3,650 days");
        OptionCheck.Within(Concurrency, 1, JobLimits.Concurrency);
        OptionCheck.AtLeast(MaxAttempts, 1);
        OptionCheck.AtLeast(MaxCrashes, JobTableCore.SuspectCrashes + 1);
        OptionCheck.NotNegative(RetryDelay);
        OptionCheck.PositiveUpTo(365, MaxRetryDelay);
        OptionCheck.Require(RetryDelay <= MaxRetryDelay, nameof(RetryDelay), $"must be at most {nameof(MaxRetryDelay)}");
    }

    /// <summary>Returns null if the worker uses no setting that requires feature level 2.</summary>
    internal Subscription? CreateSubscription() => this is { Types.Count: 0, MaxBytes: null, DeadLetterRetention: null }
        ? null
        : new(ConsumerGroup, [.. Types], MaxBytes ?? 0, (long)(DeadLetterRetention?.TotalMilliseconds ?? 0));
}
