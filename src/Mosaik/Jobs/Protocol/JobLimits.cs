namespace Mosaik.Jobs.Protocol;

/// <summary>The limits of a work queue. They affect the state machine's behavior, so all members must use the same values.</summary>
internal static class JobLimits
{
    public const int MaxLevel = 2;
    public const int PayloadBytes = 1024 * 1024;
    public const int NameLength = 64;

    /// <summary>The maximum length of a job id, an ordering key, a schedule or a trace state.</summary>
    public const int TextLength = 512;

    public const int ErrorLength = 2000;
    public const int HeadersBytes = 16 * 1024;
    public const int Types = 256;
    public const int Groups = 64;
    public const int Schedules = 1024;
    public const int Concurrency = 1024;

    /// <summary>
    /// The maximum length of each list in a command. Also the maximum number of delayed jobs per consumer group that become ready when one
    /// command is applied.
    /// </summary>
    public const int BatchItems = 1024;

    /// <summary>The fixed overhead in bytes that each job and each deduplication id adds to the queue's size.</summary>
    public const int Overhead = 128;

    public const long LeaseMs = TimeSpan.MillisecondsPerDay;
    public const long DelayMs = 3650 * TimeSpan.MillisecondsPerDay;

    /// <summary>The minimum lease duration of an idle process, which offers no slots.</summary>
    public const long IdleLeaseMs = 2 * TimeSpan.MillisecondsPerMinute;

    /// <summary>
    /// Returns the size up to which an origin may fill a queue or a consumer group. A handler frees the space of its own job only after it
    /// has enqueued its follow-up jobs, so a full queue could not drain without a reserve for handlers.
    /// </summary>
    public static long AddReserve(long maxBytes, JobOrigin origin, long jobBytes) =>
        maxBytes + Math.Min(long.MaxValue - maxBytes, (int)origin * Math.Clamp(jobBytes, maxBytes / 8, maxBytes));
}
