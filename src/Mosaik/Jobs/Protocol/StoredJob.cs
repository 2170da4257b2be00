namespace Mosaik.Jobs.Protocol;

/// <summary>A job in a consumer group. It is immutable, so a snapshot copies only references.</summary>
/// <param name="Number">The job's one-based sequence number in the queue.</param>
/// <param name="DueAt">When the job may run, or when it became a dead letter. In Unix milliseconds on the queue's replicated clock.</param>
/// <param name="Body">The encoded headers and payload (see <see cref="JobBody"/>).</param>
/// <param name="History">
/// The outcomes of earlier attempts, or null if there were none. A job with earlier attempts blocks the later jobs that have the same
/// ordering key, until it completes or becomes a dead letter.
/// </param>
internal sealed record StoredJob(long Number, long DueAt, byte[] Body, JobHistory? History)
{
    public static IComparer<StoredJob> DueTimeComparer { get; } =
        Comparer<StoredJob>.Create(static (left, right) => left.DueAt != right.DueAt ? left.DueAt.CompareTo(right.DueAt) : left.Number.CompareTo(right.Number));

    public string? ReadId() => JobBody.ToStringOrNull(new JobBody(Body).Id);

    /// <summary>Includes the attempts that a crash has interrupted.</summary>
    public int CountFailedAttempts() => History is null ? 0 : History.FailureCount + History.CrashCount;

    /// <summary>Returns the job's size as counted against the queue's limit, with two bytes per character of the error.</summary>
    public long CountBytes() => JobLimits.OverheadBytes + Body.Length + (2L * (History?.Error.Length ?? 0));
}

/// <summary>
/// Counts the outcomes of a job's earlier attempts. A decline is a delivery to a worker that could not deserialize the job. At feature
/// level 1 (the first version of the queue's state machine), <c>Error</c> is set only for a dead letter.
/// </summary>
internal sealed record JobHistory(int FailureCount, int CrashCount, int DeclineCount, string Error)
{
    public static JobHistory None { get; } = new(0, 0, 0, "");
}

/// <summary>
/// The assignment of a job to a worker process (a session) for one attempt. <c>Group</c> is the consumer group. The job is no longer
/// retried once crashes have interrupted <c>MaxCrashes</c> attempts.
/// </summary>
internal sealed record Assignment(long FencingToken, ulong Session, string Group, StoredJob Job, long StartedAt, int MaxCrashes);
