namespace Mosaik.Jobs.Protocol;

/// <summary>Describes a work queue for operators.</summary>
internal static class JobReports
{
    private const long WakeUpTimeoutMs = 5000;

    public static ConsumerGroupStatistics[] GetStatistics(QueueReplicaCore replica, long now, long maxBytes = long.MaxValue) =>
        [.. replica.Groups.Select(group => GetGroupStatistics(replica, group, Math.Max(now, replica.Time), maxBytes))];

    public static JobRow[] GetLongestRunningJobs(QueueReplicaCore replica, int limit) =>
    [
        .. replica.Processes.SelectMany(static process => process.RunningJobs.Values, static (process, attempt) => (process.Heartbeat.Node, Attempt: attempt))
            .OrderBy(static item => item.Attempt.FencingToken).Take(limit)
            .Select(static item => new JobRow(item.Attempt.Group, item.Attempt.Job, DateTimeOffset.FromUnixTimeMilliseconds(item.Attempt.StartedAt), item.Node)),
    ];

    /// <summary>
    /// Returns the dead letters with the lowest job numbers, from one consumer group or, if <paramref name="group"/> is null, from all
    /// groups.
    /// </summary>
    public static JobRow[] GetDeadLetters(QueueReplicaCore replica, string? group, int limit) =>
    [
        .. replica.Groups.Where(backlog => group is null || backlog.Name == group)
            .SelectMany(backlog => backlog.DeadLetters.Values.Take(limit), static (backlog, job) => new JobRow(backlog.Name, job, DateTimeOffset.FromUnixTimeMilliseconds(job.DueAt), ""))
            .OrderBy(static row => row.Job.Number).Take(limit),
    ];

    private static ConsumerGroupStatistics GetGroupStatistics(QueueReplicaCore replica, ConsumerGroupState group, long now, long maxBytes)
    {
        var totals = group.Totals with { };
        totals.SampleIfDue(now);
        var seconds = Math.Max(1, (now - totals.OlderSample.TakenAt) / 1000.0);

        // An idle worker has a long lease, but reacts to a ready job immediately. If the worker has not reacted, it has probably crashed.
        var isWakeUpOverdue = !group.Policy.IsPaused && group.OldestReadyAt < now - WakeUpTimeoutMs;
        var earliestStartedAt = replica.RunningJobs.Where(attempt => attempt.Group == group.Name).Select(static attempt => attempt.StartedAt).Append(now).Min();
        return new ConsumerGroupStatistics
        {
            Name = group.Name,
            Workers = replica.Processes.Count(process => process.FindOffer(group.Name) is not null
                && !(isWakeUpOverdue && process is { HasNoSlotsOrJobs: true, Heartbeat.LeaseMs: >= JobLimits.MinIdleLeaseMs })),
            Waiting = group.WaitingCount,
            Delayed = group.Delayed,
            Running = replica.Processes.Sum(process => process.CountRunning(group.Name)),
            DeadLetters = group.DeadLetters.Count,
            Completed = totals.CompletedCount,
            Enqueued = totals.EnqueuedCount,
            Failed = totals.FailedCount,
            FailuresSinceCompletion = group.RecentFailures.Count,
            LastError = group.RecentFailures.LastError,
            Bytes = group.Bytes,
            MaxBytes = replica.GetQuota(group, maxBytes) is not long.MaxValue and var quota ? quota : 0,
            IsPaused = group.Policy.IsPaused,
            OldestRunningAge = TimeSpan.FromMilliseconds(now - earliestStartedAt),
            OldestAge = TimeSpan.FromMilliseconds(now - Math.Min(now, group.OldestDueAt)),
            EnqueuedPerSecond = (totals.EnqueuedCount - totals.OlderSample.EnqueuedCount) / seconds,
            CompletedPerSecond = (totals.CompletedCount - totals.OlderSample.CompletedCount) / seconds,
            FailedPerSecond = (totals.FailedCount - totals.OlderSample.FailedCount) / seconds,
        };
    }
}

/// <summary>
/// A report row for a running job or a dead letter. <c>Node</c> is the node that runs the job, and is empty for a dead letter.
/// </summary>
internal sealed record JobRow(string Group, StoredJob Job, DateTimeOffset StateChangedAt, string Node)
{
    public string? Id => JobBody.DecodeHeader(new JobBody(Job.Body).Id);

    public string? Key => JobBody.DecodeHeader(new JobBody(Job.Body).Key);

    public ReadOnlySpan<byte> Payload => new JobBody(Job.Body).Payload;

    public string Error => Job.History?.Error ?? "";
}
