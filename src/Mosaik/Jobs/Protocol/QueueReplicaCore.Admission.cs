using Mosaik.Quotas.Protocol;

namespace Mosaik.Jobs.Protocol;

// Admits new jobs to the replicated state of a work queue. Enqueue ignores duplicates, checks the size limit of the queue and the quota of
// each consumer group, stores the job, and returns a JobReply code. A job may replace an earlier job with the same id.
// The size limit arrives with each command, in the sender's AdmissionSettings. Time is the leader's timestamp on the command.
//
// Each consumer group that subscribes to the job's type stores its own copy. Until the first group exists, a placeholder group with an
// empty name stores the only copy.
internal sealed partial class QueueReplicaCore
{
    private const int ShortErrorLength = 100;

    private long _jobBytes, _errorBytes;

    /// <summary>The size of the queue, as counted against the <c>MaxBytes</c> limit.</summary>
    /// <remarks>It covers jobs with their error texts, job ids, schedules, and the receipts that deduplicate jobs from outboxes.</remarks>
    public long Bytes => _jobBytes + _ids.Bytes + Receipts.Bytes + _scheduleBytes;

    /// <summary>
    /// Returns how far a handler may exceed the node's quotas to enqueue here. A queue with a backlog gets the least, so that an early stage
    /// of a pipeline cannot use up the space that the later stages need. Jobs that backpressure has postponed count as a backlog.
    /// </summary>
    public QuotaReserve GetReserve()
    {
        if (_jobBytes == 0)
            return QuotaReserve.UnlimitedIfAlone;
        var hasBacklog = RunningJobs.Any() || _groups.Exists(group => group.WaitingCount > 0 || group.NextDueAt <= Time + JobLimits.BackpressureDelayMs);
        return hasBacklog ? QuotaReserve.Quarter : QuotaReserve.FullIfAlone;
    }

    public long GetRequiredBytes(NewJob job, string? type = null)
    {
        var bytesOfAllCopies = (long)CountJobCopies(type) * (JobLimits.OverheadBytes + job.Body.Length);
        return bytesOfAllCopies + JobIds.GetSize(JobBody.ToStringOrNull(new JobBody(job.Body).Id));
    }

    /// <summary>
    /// Truncates an error to fit into the queue. Errors are stored in full until they use an eighth of the queue's size limit, and are then
    /// cut to <see cref="ShortErrorLength"/> characters until they use a quarter.
    /// </summary>
    /// <param name="error">The error.</param>
    /// <param name="maxBytes">The size limit of the queue.</param>
    /// <param name="pendingBytes">The size of the errors that precede this error in a command that has not been applied yet.</param>
    /// <param name="senderCount">The number of processes that may be filling the same space concurrently.</param>
    public string TruncateError(string error, long maxBytes, long pendingBytes = 0, int senderCount = 1)
    {
        var fullErrorLimit = CountCharactersThatFit((maxBytes / 8) - _errorBytes);
        var shortErrorLimit = Math.Min(ShortErrorLength, CountCharactersThatFit((maxBytes / 4) - _errorBytes));
        var length = Math.Min(CountCharactersThatFit(maxBytes - Bytes), Math.Max(fullErrorLimit, shortErrorLimit));
        return error.Length <= length ? error : JobText.Truncate(error, (int)length);

        long CountCharactersThatFit(long freeBytes) => Math.Max(0, (freeBytes / senderCount) - pendingBytes) / sizeof(char);
    }

    /// <summary>Returns the maximum body size that a job of this type could have if the queue were empty.</summary>
    public long GetMaxJobBytes(string? type, long maxBytes)
    {
        var bytesPerCopy = maxBytes / Math.Max(1, CountJobCopies(type));
        var groupQuotas = _groups.Select(static group => group.Policy.Subscription)
            .Where(subscription => subscription.MaxBytes > 0 && subscription.Includes(type))
            .Select(static subscription => subscription.MaxBytes);
        return groupQuotas.Append(bytesPerCopy).Min() - JobLimits.OverheadBytes;
    }

    /// <summary>Returns the subscriber of a type that has the least space left in its quota.</summary>
    public ConsumerGroupState? FindFullestGroup(string? type, long maxBytes) => _groups.Where(group => Stores(group, type))
        .MinBy(group => GetQuota(group, maxBytes) - group.Bytes);

    /// <summary>
    /// Returns the size up to which publishers may fill a consumer group, or <see cref="long.MaxValue"/> if the group has no quota.
    /// </summary>
    public long GetQuota(ConsumerGroupState group, long maxBytes) => group.Policy.Subscription switch
    {
        { MaxBytes: > 0 and var quota } => quota,

        // A group that subscribes to specific types may by default hold only as much as the queue still has free. If the group's workers
        // are down, its backlog therefore always leaves space for other types.
        { Types: not [] } when _groups.Count > 1 && group.Bytes > 0 => Math.Max(1, maxBytes - Bytes),
        _ => long.MaxValue,
    };

    /// <summary>Enqueues a job from an outbox or a schedule, independently of the other jobs of the command.</summary>
    private int EnqueuePreparedJob(PreparedJob job, AdmissionSettings admission)
    {
        var isFull = false;
        return Array.TrueForAll(admission.Groups, TryEnsureGroup)
            ? Enqueue(new NewJob(job.Body, job.DelayMs, ScheduleOccurrence: null), job.Details, JobOrigin.Publisher, admission, ref isFull)
            : JobReply.TooManyGroups;
    }

    // All jobs of one command share the isFull flag, which is set when the first of them does not fit into the queue.
    private int Enqueue(NewJob job, JobDetails details, JobOrigin origin, AdmissionSettings admission, ref bool isFull)
    {
        // Deduplicate by the application's job id. An id is reusable if its job was canceled.
        var id = JobBody.ToStringOrNull(new JobBody(job.Body).Id);
        var existingEntry = _ids.Find(id);
        if (KeepsExistingJob(details.IfExists, existingEntry))
            return JobReply.Ignored;

        // Ignore a run of a recurring job if it is not due yet or was enqueued already. Also ignore it if the schedule is now in
        // _storedSchedules, whose runs arrive through EnqueuePreparedJob.
        if (job.ScheduleOccurrence is { } scheduledRun
            && (scheduledRun.Time > Time
                || scheduledRun.Time <= FindLevelOneProgress(scheduledRun.Name)?.Time
                || _storedSchedules.ContainsKey(scheduledRun.Name)))
            return JobReply.Ignored;

        var (growth, exceedsQuota) = MeasureGrowth(job.Body.Length, id, details.Type, origin, admission);

        // Once a job does not fit, reject the remaining jobs of the command too, so that a smaller job cannot overtake it.
        isFull = isFull || (!exceedsQuota && Bytes + growth > admission.MaxBytes);
        if (isFull)
            return JobReply.Full;
        if (exceedsQuota)
            return JobReply.GroupFull;

        Store(job, details, id, existingEntry, admission);
        return JobReply.Accepted;
    }

    /// <summary>
    /// Returns by how much a job grows the queue, which is its copies minus those that they replace, and whether the job exceeds the quota
    /// of a consumer group that first receives <paramref name="precedingBytes"/>.
    /// </summary>
    private (long Growth, bool ExceedsQuota) MeasureGrowth(
        int bodyBytes, string? id, string? type, JobOrigin origin, AdmissionSettings admission, long precedingBytes = 0)
    {
        var existingEntry = _ids.Find(id);
        var copyBytes = JobLimits.OverheadBytes + bodyBytes + CountTypeLabelBytes(type);
        var growth = (CountJobCopies(type) * copyBytes) + (existingEntry is null ? JobIds.GetSize(id) : 0);
        var exceedsQuota = false;
        foreach (var group in _groups)
        {
            var replacedBytes = existingEntry is null ? 0 : group.Find(existingEntry.Number)?.CountBytes() ?? 0;
            growth -= replacedBytes;
            exceedsQuota |= Stores(group, type) && ExceedsQuota(group, precedingBytes + copyBytes - replacedBytes, origin, admission);
        }

        return (growth, exceedsQuota);
    }

    private void Store(NewJob job, JobDetails details, string? id, IdEntry? existingEntry, AdmissionSettings admission)
    {
        if (_groups.Count == 0)
            TryEnsureGroup(""); // the placeholder group
        if (existingEntry is not null)
            Withdraw(existingEntry, WithdrawalReason.Replaced); // deletes the queued copies, and prevents retries of the running ones
        if (job.ScheduleOccurrence is { } occurrence)
            RecordLevelOneProgress(occurrence.Name, occurrence.Definition);
        var storedJob = new StoredJob(++_lastJobNumber, Time + job.DelayMs, job.Body, null);
        if (id is not null)
            _ids.Assign(id, storedJob.Number, CountJobCopies(details.Type), admission.DeduplicationWindowMs, Time);
        foreach (var group in _groups)
        {
            if (group.Name != WorkerOptions.UnsubscribedGroup && group.Policy.Subscription.Includes(details.Type))
                AddCopy(group, storedJob, existingEntry?.Id);
        }

        if (!HasSubscriber(details.Type))
            StoreUnsubscribed(storedJob, details.Type);
    }

    private void AddCopy(ConsumerGroupState group, StoredJob storedJob, string? replacedId)
    {
        if (replacedId is not null && MustWaitForReplacedJob(group, storedJob, replacedId))
            group.AddToList(JobListKind.Successor, storedJob);
        else
            group.Add(storedJob, Time);
        group.Counters.EnqueuedCount++;
        AdjustSize(group, storedJob, sign: 1);
    }

    private int CountJobCopies(string? type)
    {
        var count = 0;
        foreach (var group in _groups)
            count += Stores(group, type) ? 1 : 0;

        // The placeholder group and the group for jobs without a subscriber are created with their first job.
        return _groups.Count == 0 || _keepsUnsubscribedJobs ? Math.Max(1, count) : count;
    }

    // A job that originates in a handler may exceed the quota by a reserve. Otherwise handlers that enqueue could not drain a full group.
    private bool ExceedsQuota(ConsumerGroupState group, long growth, JobOrigin origin, AdmissionSettings admission) =>
        growth > 0 && group.Bytes + growth > JobLimits.GetLimitWithReserve(GetQuota(group, admission.MaxBytes), origin, growth);

    private bool KeepsExistingJob(JobConflict ifExists, IdEntry? entry) => entry is { IsReusable: false }
        && (ifExists == JobConflict.Ignore || (ifExists == JobConflict.ReplaceIfFinished && HasUnfinishedCopy(entry)));

    private bool HasUnfinishedCopy(IdEntry entry) => entry.CopyCount > _groups.Count(group => group.DeadLetters.ContainsKey(entry.Number));

    // A new job waits in the Successor list while the job that it replaces is still running, so that the two never overlap. The wait is
    // unnecessary if both jobs have the same ordering key, which already prevents an overlap and also keeps the new job's position among that
    // key's jobs.
    private bool MustWaitForReplacedJob(ConsumerGroupState group, StoredJob job, string id) => FindRunning(id).Exists(attempt =>
        attempt.Group == group.Name && (new JobBody(job.Body).Key.IsEmpty || !JobBody.OrderingKeyComparer.Equals(attempt.Job.Body, job.Body)));

    private StoredJob UpdateJob(ConsumerGroupState group, StoredJob job, long dueAt, JobHistory? history)
    {
        var updatedJob = job with { DueAt = dueAt, History = history };
        AdjustSize(group, job, sign: -1);
        AdjustSize(group, updatedJob, sign: 1);
        return updatedJob;
    }

    private void ReleaseBytesAndId(ConsumerGroupState group, StoredJob job, JobState outcome)
    {
        AdjustSize(group, job, sign: -1);
        if (job.ReadId() is not { } id)
            return;
        _ids.Release(id, job, outcome, Time);
        FinishedIds.Add(id);
    }

    private void AdjustSize(ConsumerGroupState group, StoredJob job, int sign)
    {
        _jobBytes += sign * job.CountBytes();
        if (job.History is { } history && group.Name != WorkerOptions.UnsubscribedGroup) // that group stores types instead of errors
            _errorBytes += sign * (long)sizeof(char) * history.Error.Length;
        group.Bytes += sign * job.CountBytes();
    }
}
