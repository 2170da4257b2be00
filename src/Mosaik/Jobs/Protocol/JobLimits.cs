namespace Mosaik.Jobs.Protocol;

/// <summary>The limits of a work queue. They affect the state machine's behavior, so all members must use the same values.</summary>
internal static class JobLimits
{
    public const int MaxFeatureLevel = 4; // the newest version of the state machine's command set
    public const int BaselineFeatureLevel = 3; // the newest version that the previous release supports
    public const int ControlLevel = 2, CancellationLevel = 3; // the levels that job control and the cancellations in outboxes need
    public const int UnsubscribedLevel = 4; // the level at which a queue keeps the jobs to which no consumer group subscribes
    public const int MaxPayloadBytes = 1024 * 1024;
    public const int MaxNameLength = 64;

    /// <summary>The maximum length of a job id, an ordering key, a schedule or a trace state.</summary>
    public const int MaxTextLength = 512;

    public const int MaxErrorLength = 2000;
    public const int MaxCustomHeadersBytes = 16 * 1024;
    public const int MaxJobTypes = 256;
    public const int MaxConsumerGroups = 64;
    public const int MaxSchedules = 1024;
    public const int MaxConcurrency = 1024;

    /// <summary>
    /// The maximum length of each list in a command. Also the maximum number of delayed jobs per consumer group that become ready when one
    /// command is applied.
    /// </summary>
    public const int MaxBatchItems = 1024;

    /// <summary>The fixed overhead in bytes that each job and each deduplication id adds to the queue's size.</summary>
    public const int OverheadBytes = 128;

    /// <summary>How long a job is postponed at most after a full queue or a quota has refused its handler.</summary>
    public const long BackpressureDelayMs = 5000;

    public const long MaxLeaseMs = TimeSpan.MillisecondsPerDay;
    public const long MaxDelayMs = 3650 * TimeSpan.MillisecondsPerDay;

    /// <summary>The minimum lease duration of an idle worker process, which currently neither runs nor requests jobs.</summary>
    public const long MinIdleLeaseMs = 2 * TimeSpan.MillisecondsPerMinute;

    /// <summary>
    /// Returns the size up to which a caller may fill a queue or a consumer group. The result saturates instead of overflowing.
    /// </summary>
    /// <remarks>
    /// <para>A handler frees the space of its own job only after it has enqueued its follow-up jobs. A full queue could therefore never drain,
    /// unless handlers may exceed the limit by a reserve.</para>
    /// <para>One reserve is an eighth of the limit. It grows to fit a larger job, up to the limit itself. The numeric value of
    /// <paramref name="origin"/> is the number of reserves: 0 outside a handler, 1 in another queue's handler, and 2 in this queue's handler.</para>
    /// </remarks>
    public static long GetLimitWithReserve(long maxBytes, JobOrigin origin, long jobBytes) =>
        maxBytes + Math.Min(long.MaxValue - maxBytes, (int)origin * Math.Clamp(jobBytes, maxBytes / 8, maxBytes));
}
