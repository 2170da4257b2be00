using Mosaik.Jobs.Protocol;
using Mosaik.Networking;

namespace Mosaik.Jobs;

/// <summary>The options of a worker. They may differ between nodes, and apply to the attempts that this worker runs.</summary>
public sealed record WorkerOptions
{
    internal const string DefaultGroup = "default";

    /// <summary>The consumer group in which a queue keeps the jobs to which no other group subscribes.</summary>
    internal const string UnsubscribedGroup = "mosaik.unsubscribed";

    /// <summary>
    /// The consumer group of the worker. Each group receives every job, and the workers within a group compete for the jobs. The default is
    /// <c>default</c>.
    /// </summary>
    public string ConsumerGroup { get; init; } = DefaultGroup;

    /// <summary>
    /// Whether different applications intentionally compete in the group <c>default</c>. If false (the default), a .NET host takes no jobs
    /// and is not ready if a host with another application name has a worker in that group, because each application would miss jobs.
    /// </summary>
    public bool IsSharedByApplications { get; init; }

    /// <summary>
    /// The job types (see <see cref="JobOptions.Type"/>) to which the consumer group subscribes, up to 256. The group receives the types of
    /// all its workers, and keeps the subscription while its workers are down. The default, an empty list, subscribes to all types.
    /// </summary>
    public IReadOnlyList<string> Types { get; init; } = [];

    /// <summary>
    /// The quota of the consumer group. A job that would exceed the quota fails immediately with <see cref="WorkQueueFullException"/>. The
    /// default is null. A group that has <see cref="Types"/> and shares the queue is then limited to the size of the queue's free space.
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

    /// <summary>Whether a job is deleted after its last failed attempt, instead of becoming a dead letter. The default is false.</summary>
    public bool DiscardsFailedJobs { get; init; }

    /// <summary>
    /// The time limit of an attempt, up to 30 days. The handler is then canceled, and the attempt fails. If the handler ignores the
    /// cancellation for 5 s, the job is retried while that handler keeps running. Null (the default) means no limit.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// How long running jobs may continue when the worker stops, before they are canceled. Null (the default) means half of the .NET
    /// host's shutdown timeout, or 2 s without a host. Disposing the queue allows at most 2 s.
    /// </summary>
    public TimeSpan? DrainTimeout { get; init; }

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. <c>Property</c> has its name.</exception>
    public void Validate()
    {
        OptionCheck.RequireNotNull(ConsumerGroup);
        OptionCheck.RequireValidName(ConsumerGroup, nameof(ConsumerGroup));
        OptionCheck.Require(ConsumerGroup != UnsubscribedGroup, nameof(ConsumerGroup), $"must not be the reserved name {UnsubscribedGroup}");
        OptionCheck.RequireNoNulls(Types);
        OptionCheck.Require(
            Types.Count <= JobLimits.MaxJobTypes && Types.All(static type => JobText.IsValid(type, JobLimits.MaxTextLength)),
            nameof(Types), $"must have at most {JobLimits.MaxJobTypes} names of 1 to {JobLimits.MaxTextLength} characters");
        OptionCheck.Require(MaxBytes is null or >= 1024, nameof(MaxBytes), "must be null or at least 1024");
        OptionCheck.Require(
            DeadLetterRetention?.TotalMilliseconds is null or (>= 1 and <= JobLimits.MaxDelayMs),
            nameof(DeadLetterRetention), "must be null, or between 1 ms and 3,650 days");
        OptionCheck.RequireInRange(Concurrency, 1, JobLimits.MaxConcurrency);
        OptionCheck.RequireAtLeast(MaxAttempts, 1);
        OptionCheck.RequireAtLeast(MaxCrashes, QueueReplicaCore.SuspectCrashThreshold + 1);
        OptionCheck.Require(Timeout?.TotalDays is null or (> 0 and <= 30), nameof(Timeout), "must be null, or positive and at most 30 days");
        OptionCheck.Require(DrainTimeout?.TotalDays is null or (>= 0 and <= 30), nameof(DrainTimeout), "must be null, or between zero and 30 days");
        OptionCheck.RequireNotNegative(RetryDelay);
        OptionCheck.RequirePositiveUpToDays(365, MaxRetryDelay);
        OptionCheck.Require(RetryDelay <= MaxRetryDelay, nameof(RetryDelay), $"must be at most {nameof(MaxRetryDelay)}");
    }

    /// <summary>Returns null if the worker uses no setting that requires feature level 2 (the newer command format).</summary>
    internal Subscription? CreateSubscription() => this is { Types.Count: 0, MaxBytes: null, DeadLetterRetention: null, DiscardsFailedJobs: false }
        ? null
        : new(ConsumerGroup, [.. Types], MaxBytes ?? 0, (long)(DeadLetterRetention?.TotalMilliseconds ?? 0));
}
