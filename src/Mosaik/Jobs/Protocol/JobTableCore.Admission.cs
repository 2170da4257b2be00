namespace Mosaik.Jobs.Protocol;

// Admits new jobs, and accounts for the size of the queue.
internal sealed partial class JobTableCore
{
    private const int ShortErrorLength = 100;

    private long _jobBytes, _errorBytes;

    /// <summary>The size of the queue, as counted against the <c>MaxBytes</c> limit.</summary>
    public long Bytes => _jobBytes + _ids.Bytes + Receipts.Bytes + _scheduleBytes;

    /// <summary>The types of the jobs that had no subscriber. Snapshots omit this diagnostic value, so replicas may disagree on it.</summary>
    public List<string> DroppedTypes { get; } = [];

    /// <summary>Returns the number of bytes that a new job would add to the queue's size.</summary>
    public long BytesOf(NewJob job, string? type = null) =>
        ((long)CountSubscribers(type) * (JobLimits.Overhead + job.Body.Length)) + JobIds.BytesOf(JobBody.TextOf(new JobBody(job.Body).Id));

    /// <summary>
    /// Truncates an error to fit into the queue. Errors are stored in full until they use an eighth of the queue's size limit, and are then
    /// cut to <see cref="ShortErrorLength"/> characters until they use a quarter.
    /// </summary>
    /// <param name="error">The error.</param>
    /// <param name="maxBytes">The size limit of the queue.</param>
    /// <param name="pendingBytes">The size of the errors that precede this error in a command that has not been applied yet.</param>
    /// <param name="senders">The number of processes that may be filling the same space concurrently.</param>
    public string FitError(string error, long maxBytes, long pendingBytes = 0, int senders = 1)
    {
        var length = Math.Min(CountCharacters(maxBytes - Bytes), Math.Max(
            CountCharacters((maxBytes / 8) - _errorBytes), Math.Min(ShortErrorLength, CountCharacters((maxBytes / 4) - _errorBytes))));
        return error.Length <= length ? error : JobText.Shorten(error, (int)length);

        long CountCharacters(long freeBytes) => Math.Max(0, (freeBytes / senders) - pendingBytes) / 2;
    }

    /// <summary>Returns the maximum body size that a job of this type could have if the queue were empty.</summary>
    public long GetMaxJobBytes(string? type, long maxBytes) => _groups.Select(static group => group.Policy.Subscription)
        .Where(item => item.MaxBytes > 0 && item.Includes(type)).Select(static item => item.MaxBytes)
        .Append(maxBytes / Math.Max(1, CountSubscribers(type))).Min() - JobLimits.Overhead;

    /// <summary>Returns the subscriber of a type that has the least space left in its quota.</summary>
    public Backlog? FindFullestGroup(string? type, long maxBytes) => _groups.Where(group => group.Policy.Subscription.Includes(type))
        .MinBy(group => GetQuota(group, maxBytes) - group.Bytes);

    /// <summary>Returns the size up to which publishers may fill a consumer group, or <see cref="long.MaxValue"/> if the group has no quota.</summary>
    public long GetQuota(Backlog group, long maxBytes) => group.Policy.Subscription switch
    {
        { MaxBytes: > 0 and var quota } => quota,

        // By default, a group's quota is the queue's free space, so a group whose workers are down always leaves space for other types.
        { Types: not [] } when _groups.Count > 1 && group.Bytes > 0 => Math.Max(1, maxBytes - Bytes),
        _ => long.MaxValue,
    };

    /// <summary>Enqueues a job from an outbox or a schedule, independently of the other jobs of the command.</summary>
    private int EnqueueNow(PreparedJob job, Admission admission)
    {
        var isFull = false;
        return Array.TrueForAll(admission.Groups, TryAddGroup)
            ? Enqueue(new NewJob(job.Body, job.DelayMs, null), job.Details, JobOrigin.Publisher, admission, ref isFull)
            : JobReply.TooManyGroups;
    }

    private int Enqueue(NewJob job, JobDetails details, JobOrigin origin, Admission admission, ref bool isFull)
    {
        var id = JobBody.TextOf(new JobBody(job.Body).Id);
        var known = _ids.Find(id);
        if (known is { IsReusable: false } && (details.IfExists == JobConflict.Ignore || (details.IfExists == JobConflict.ReplaceIfFinished && IsActive(known))))
            return JobReply.Ignored;
        if (job.Occurrence is { } due && (due.At > Time || due.At <= FindSchedule(due.Name)?.At || _storedSchedules.ContainsKey(due.Name)))
            return JobReply.Ignored;

        var (growth, exceedsQuota) = (BytesOf(job, details.Type) - JobIds.BytesOf(known?.Id), false);
        foreach (var group in _groups)
        {
            var replacedBytes = known is null ? 0 : group.Find(known.Number)?.CountBytes() ?? 0;
            growth -= replacedBytes;
            exceedsQuota |= group.Policy.Subscription.Includes(details.Type)
                && ExceedsQuota(group, JobLimits.Overhead + job.Body.Length - replacedBytes, origin, admission);
        }

        // Once a job does not fit, reject the remaining jobs of the command too, so that a smaller job cannot overtake it.
        isFull = isFull || (!exceedsQuota && Bytes + growth > admission.MaxBytes);
        if (isFull)
            return JobReply.Full;
        if (exceedsQuota)
            return JobReply.GroupFull;
        if (_groups.Count == 0)
            TryAddGroup("");
        if (known is not null)
            Withdraw(known, Withdrawal.Replaced);
        if (job.Occurrence is { } occurrence)
            SetSchedule(occurrence.Name, occurrence.Definition);
        if (details.Type is { } type && CountSubscribers(type) == 0 && DroppedTypes.Count < JobLimits.Types && !DroppedTypes.Contains(type))
            DroppedTypes.Add(type);
        var stored = new StoredJob(++_lastNumber, Time + job.DelayMs, job.Body, null);
        if (id is not null)
            _ids.Assign(id, stored.Number, CountSubscribers(details.Type), admission.IdWindowMs, Time);
        foreach (var group in _groups)
        {
            if (!group.Policy.Subscription.Includes(details.Type))
                continue;
            if (known is not null && MustAwaitPredecessor(group, stored, known.Id))
                group.Put(JobPlace.Successor, stored);
            else
                group.Add(stored, Time);
            group.Totals.Enqueued++;
            Account(group, stored, 1);
        }

        return JobReply.Accepted;
    }

    private int CountSubscribers(string? type)
    {
        var count = _groups.Count == 0 ? 1 : 0;
        foreach (var group in _groups)
            count += group.Policy.Subscription.Includes(type) ? 1 : 0;
        return count;
    }

    private bool ExceedsQuota(Backlog group, long growth, JobOrigin origin, Admission admission) =>
        growth > 0 && group.Bytes + growth > JobLimits.AddReserve(GetQuota(group, admission.MaxBytes), origin, growth);

    private bool IsActive(IdEntry entry) => entry.Copies > _groups.Count(group => group.Dead.ContainsKey(entry.Number));

    // A shared ordering key already prevents the two jobs from overlapping, and also keeps the successor's position among the key's jobs.
    private bool MustAwaitPredecessor(Backlog group, StoredJob job, string id) => FindRunning(id).Exists(attempt =>
        attempt.Group == group.Name && (new JobBody(job.Body).Key.IsEmpty || !JobBody.ByKey.Equals(attempt.Job.Body, job.Body)));

    private StoredJob Replace(Backlog group, StoredJob job, long dueAt, JobHistory? history)
    {
        var next = job with { DueAt = dueAt, History = history };
        Account(group, job, -1);
        Account(group, next, 1);
        return next;
    }

    private void Release(Backlog group, StoredJob job, JobState outcome)
    {
        Account(group, job, -1);
        if (job.ReadId() is not { } id)
            return;
        _ids.Release(id, job, outcome, Time);
        EndedIds.Add(id);
    }

    private void Account(Backlog group, StoredJob job, int sign)
    {
        _jobBytes += sign * job.CountBytes();
        _errorBytes += sign * 2L * (job.History?.Error.Length ?? 0);
        group.Bytes += sign * job.CountBytes();
    }
}
