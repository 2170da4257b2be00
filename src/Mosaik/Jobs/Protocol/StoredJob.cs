namespace Mosaik.Jobs.Protocol;

/// <summary>A job in a consumer group. It is immutable, so a snapshot copies only references.</summary>
/// <param name="Number">Its position among all jobs of the queue, from 1.</param>
/// <param name="DueAt">When it may run, or when it became a dead letter, in Unix milliseconds of the agreed time.</param>
/// <param name="Body">A <see cref="JobBody"/>.</param>
/// <param name="History">Null until an attempt has ended. A job with a history owns its key until it completes or is dead.</param>
internal sealed record StoredJob(long Number, long DueAt, byte[] Body, JobHistory? History)
{
    public static IComparer<StoredJob> ByDueTime { get; } =
        Comparer<StoredJob>.Create(static (one, other) => one.DueAt != other.DueAt ? one.DueAt.CompareTo(other.DueAt) : one.Number.CompareTo(other.Number));

    /// <summary>The attempts that have failed or were interrupted by a crash.</summary>
    public int CountAttempts() => History is null ? 0 : History.Failures + History.Crashes;

    /// <summary>The bytes that the job is charged against the queue's limit.</summary>
    public long CountBytes() => JobLimits.Overhead + Body.Length + (2L * (History?.Error.Length ?? 0));
}

/// <summary>How the earlier attempts of a job ended. Only a dead letter has an error.</summary>
internal sealed record JobHistory(int Failures, int Crashes, int Declines, string Error)
{
    public static JobHistory None { get; } = new(0, 0, 0, "");
}

/// <summary>An attempt: a job that a session holds.</summary>
internal sealed record Assignment(long Token, ulong Session, string Group, StoredJob Job, long StartedAt, int MaxCrashes);
