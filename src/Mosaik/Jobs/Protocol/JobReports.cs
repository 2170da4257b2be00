namespace Mosaik.Jobs.Protocol;

/// <summary>Describes a work queue for operators.</summary>
internal static class JobReports
{
    private const long WakeUpMs = 5000;

    public static ConsumerGroupStatistics[] Statistics(JobTableCore table, long now, long maxBytes = long.MaxValue) =>
        [.. table.Groups.Select(group => StatisticsOf(table, group, Math.Max(now, table.Time), maxBytes))];

    public static JobRow[] Running(JobTableCore table, int limit) =>
    [
        .. table.Holders.SelectMany(static holder => holder.Running.Values, static (holder, attempt) => (holder.Presence.Node, Attempt: attempt))
            .OrderBy(static item => item.Attempt.Token).Take(limit)
            .Select(static item => new JobRow(item.Attempt.Group, item.Attempt.Job, DateTimeOffset.FromUnixTimeMilliseconds(item.Attempt.StartedAt), item.Node)),
    ];

    /// <summary>
    /// Returns the dead letters with the lowest job numbers, from one consumer group or, if <paramref name="group"/> is null, from all
    /// groups.
    /// </summary>
    public static JobRow[] Dead(JobTableCore table, string? group, int limit) =>
    [
        .. table.Groups.Where(backlog => group is null || backlog.Name == group)
            .SelectMany(backlog => backlog.Dead.Values.Take(limit), static (backlog, job) => new JobRow(backlog.Name, job, DateTimeOffset.FromUnixTimeMilliseconds(job.DueAt), ""))
            .OrderBy(static row => row.Job.Number).Take(limit),
    ];

    private static ConsumerGroupStatistics StatisticsOf(JobTableCore table, Backlog group, long now, long maxBytes)
    {
        var totals = group.Totals with { };
        totals.Sample(now);
        var seconds = Math.Max(1, (now - totals.Older.At) / 1000.0);

        // An idle worker has a long lease, but reacts to a ready job immediately. If the worker has not reacted, it has probably crashed.
        var isWakeUpOverdue = !group.Policy.IsPaused && group.OldestReady < now - WakeUpMs;
        var firstStart = table.Running.Where(attempt => attempt.Group == group.Name).Select(static attempt => attempt.StartedAt).Append(now).Min();
        return new ConsumerGroupStatistics
        {
            Name = group.Name,
            Workers = table.Holders.Count(holder => holder.OfferFor(group.Name) is not null
                && !(isWakeUpOverdue && holder is { HasNoSlotsOrJobs: true, Presence.LeaseMs: >= JobLimits.IdleLeaseMs })),
            Waiting = group.Waiting,
            Delayed = group.Delayed,
            Running = table.Holders.Sum(holder => holder.CountRunning(group.Name)),
            DeadLetters = group.Dead.Count,
            Completed = totals.Completed,
            Enqueued = totals.Enqueued,
            Failed = totals.Failed,
            FailuresSinceCompletion = group.RecentFailures.Count,
            LastError = group.RecentFailures.LastError,
            Bytes = group.Bytes,
            MaxBytes = table.GetQuota(group, maxBytes) is not long.MaxValue and var quota ? quota : 0,
            IsPaused = group.Policy.IsPaused,
            OldestRunningAge = TimeSpan.FromMilliseconds(now - firstStart),
            OldestAge = TimeSpan.FromMilliseconds(now - Math.Min(now, group.OldestDue)),
            EnqueuedPerSecond = (totals.Enqueued - totals.Older.Enqueued) / seconds,
            CompletedPerSecond = (totals.Completed - totals.Older.Completed) / seconds,
            FailedPerSecond = (totals.Failed - totals.Older.Failed) / seconds,
        };
    }
}

/// <summary>
/// A report row for a running job or a dead letter. <c>Node</c> is the node that runs the job, and is empty for a dead letter.
/// </summary>
internal sealed record JobRow(string Group, StoredJob Job, DateTimeOffset Since, string Node)
{
    public string? Id => JobBody.TextOf(new JobBody(Job.Body).Id);

    public string? Key => JobBody.TextOf(new JobBody(Job.Body).Key);

    public ReadOnlySpan<byte> Payload => new JobBody(Job.Body).Payload;

    public string Error => Job.History?.Error ?? "";
}
