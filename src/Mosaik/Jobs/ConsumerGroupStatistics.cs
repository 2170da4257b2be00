namespace Mosaik.Jobs;

/// <summary>The backlog of a consumer group. Rates are averages over up to a minute.</summary>
public sealed record ConsumerGroupStatistics
{
    /// <summary>Gets the name of the group. It is empty for jobs that were enqueued before any group existed.</summary>
    public string Name { get; init; } = "";

    /// <summary>Gets the number of processes that have a worker in the group.</summary>
    public long Workers { get; init; }

    /// <summary>Gets the number of jobs that are due but are waiting for a worker, or for an earlier job with the same ordering key.</summary>
    public long Waiting { get; init; }

    /// <summary>Gets the number of jobs that are not yet due, including retries.</summary>
    public long Delayed { get; init; }

    /// <summary>Gets the number of jobs that are currently assigned to workers.</summary>
    public long Running { get; init; }

    /// <summary>Gets the number of dead letters.</summary>
    public long DeadLetters { get; init; }

    /// <summary>Gets the number of jobs that the group has completed since it was created.</summary>
    public long Completed { get; init; }

    /// <summary>Gets how long the oldest waiting job has been due, or zero if no job waits.</summary>
    public TimeSpan OldestAge { get; init; }

    /// <summary>Gets the rate of new jobs.</summary>
    public double EnqueuedPerSecond { get; init; }

    /// <summary>Gets the rate of completed jobs.</summary>
    public double CompletedPerSecond { get; init; }

    /// <summary>Gets the rate of attempts that failed, could not be deserialized or were interrupted by a crash.</summary>
    public double FailedPerSecond { get; init; }

    /// <summary>Gets the number of attempts that have failed since the group was created.</summary>
    public long Failed { get; init; }

    /// <summary>Gets how long the oldest running attempt has run, or zero if no job runs.</summary>
    public TimeSpan OldestRunningAge { get; init; }

    /// <summary>Gets the size of the group's jobs and dead letters.</summary>
    public long Bytes { get; init; }

    /// <summary>Gets the group's current quota (see <see cref="WorkerOptions.MaxBytes"/>), or 0 if only the limit of the queue applies.</summary>
    public long MaxBytes { get; init; }

    /// <summary>Gets whether the assignment of jobs is paused.</summary>
    public bool IsPaused { get; init; }

    internal long Enqueued { get; init; }

    /// <summary>The number of failed attempts that this replica has seen since the last completed job.</summary>
    internal long FailuresSinceCompletion { get; init; }

    /// <summary>The error of the latest failed attempt since the last completed job, or an empty string.</summary>
    internal string LastError { get; init; } = "";
}
