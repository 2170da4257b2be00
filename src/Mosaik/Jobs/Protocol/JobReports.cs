namespace Mosaik.Jobs.Protocol;

/// <summary>Describes a work queue for operators. Times are Unix milliseconds, and <c>maxBytes</c> is the queue's size limit.</summary>
internal static class JobReports
{
    private const long WakeUpTimeoutMs = 5000;

    public static ConsumerGroupStatistics[] GetStatistics(QueueReplicaCore replica, long now, long maxBytes = long.MaxValue) =>
        [.. replica.Groups.Select(group => GetGroupStatistics(replica, group, Math.Max(now, replica.Time), maxBytes))];

    // Fencing tokens increase with each attempt, so the lowest tokens belong to the oldest attempts.
    // JobStatus reads its time from DueAt, so the start time is passed there. An attempt's Session identifies its worker process.
    public static JobStatus[] GetLongestRunningJobs(QueueReplicaCore replica, int limit) =>
    [
        .. replica.RunningJobs.OrderBy(static attempt => attempt.FencingToken).Take(limit).Select(attempt => new JobStatus(
            JobState.Running, attempt.Group, attempt.Job with { DueAt = attempt.StartedAt },
            node: replica.FindProcess(attempt.Session)?.Heartbeat.Node, attempt.Job.History?.Error)),
    ];

    /// <summary>
    /// Returns the dead letters with the lowest job numbers, from one consumer group or, if <paramref name="group"/> is null, from all
    /// groups.
    /// </summary>
    public static JobStatus[] GetDeadLetters(QueueReplicaCore replica, string? group, int limit) =>
    [
        .. replica.SelectGroups(group)
            .SelectMany(
                consumerGroup => consumerGroup.DeadLetters.Values.Take(limit),
                static (consumerGroup, job) => new JobStatus(JobState.DeadLetter, consumerGroup.Name, job, node: null, job.History?.Error))
            .OrderBy(static job => job.Number).Take(limit),
    ];

    private static ConsumerGroupStatistics GetGroupStatistics(QueueReplicaCore replica, ConsumerGroupState group, long now, long maxBytes)
    {
        // Rates are measured since an earlier sample of the counters. Sample a copy, because a report must not change the replicated state.
        var counters = group.Counters with { };
        counters.SampleIfDue(now);
        var seconds = Math.Max(1, (now - counters.OlderSample.TakenAt) / 1000.0);

        // An idle worker requests no jobs and has a long lease, so its crash is detected late. A live worker would wake up as soon as a
        // job is ready. If a job has been ready for too long, the idle workers have therefore probably crashed.
        var isWakeUpOverdue = !group.Policy.IsPaused && group.OldestReadyAt < now - WakeUpTimeoutMs;
        bool IsPresumedCrashed(WorkerProcess process) =>
            isWakeUpOverdue && process is { HasNoSlotsOrJobs: true, Heartbeat.LeaseMs: >= JobLimits.MinIdleLeaseMs };

        var runningJobs = replica.RunningJobs.Where(attempt => attempt.Group == group.Name);
        var earliestStartedAt = runningJobs.Select(static attempt => attempt.StartedAt).Append(now).Min();
        var quota = replica.GetQuota(group, maxBytes);
        return new ConsumerGroupStatistics
        {
            Name = group.Name,
            // A process has an offer for each consumer group that it serves.
            Workers = replica.Processes.Count(process => process.FindOffer(group.Name) is not null && !IsPresumedCrashed(process)),
            Waiting = group.WaitingCount,
            Delayed = group.Delayed,
            Running = replica.Processes.Sum(process => process.CountRunning(group.Name)),
            DeadLetters = group.DeadLetters.Count,
            Completed = counters.CompletedCount,
            Enqueued = counters.EnqueuedCount,
            Failed = counters.FailedCount,
            FailuresSinceCompletion = group.RecentFailures.Count,
            LastError = group.RecentFailures.LastError,
            Bytes = group.Bytes,
            MaxBytes = quota == long.MaxValue ? 0 : quota, // both values mean "no quota"
            IsPaused = group.Policy.IsPaused,
            OldestRunningAge = TimeSpan.FromMilliseconds(now - earliestStartedAt),
            OldestAge = TimeSpan.FromMilliseconds(now - Math.Min(now, group.OldestDueAt)),
            EnqueuedPerSecond = (counters.EnqueuedCount - counters.OlderSample.EnqueuedCount) / seconds,
            CompletedPerSecond = (counters.CompletedCount - counters.OlderSample.CompletedCount) / seconds,
            FailedPerSecond = (counters.FailedCount - counters.OlderSample.FailedCount) / seconds,
        };
    }
}
