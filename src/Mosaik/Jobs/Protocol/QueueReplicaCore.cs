using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Postcard;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// The replicated state machine of a work queue (docs/protocol/jobs.md). Each <i>consumer group</i> has its own backlog of jobs. A worker
/// process is identified by its session id. Its heartbeat renews its lease and <i>offers</i> capacity to consumer groups.
/// The command format (<see cref="JobCommand"/>) has two versions, called <i>feature levels</i>.
/// </summary>
/// <param name="maxDueJobsPerCommand">The maximum number of delayed jobs per consumer group that become ready when one command is applied.</param>
internal sealed partial class QueueReplicaCore(int maxDueJobsPerCommand = JobLimits.MaxBatchItems)
{
    private readonly List<ConsumerGroupState> _groups = [];
    private readonly SortedList<ulong, WorkerProcess> _processes = [];
    // The progress of recurring jobs at feature level 1. Level 2 keeps its schedules, including their progress, in _storedSchedules.
    private readonly SortedList<string, ScheduleOccurrence> _levelOneSchedules = new(StringComparer.Ordinal);
    private readonly JobIds _ids = new(); // the application's job ids, for deduplication and status queries; the queue assigns job numbers
    private long _lastJobNumber, _lastFencingToken;

    public SessionTable Sessions { get; } = new(); // detects retried commands, and stores the replies

    /// <summary>The leader's timestamp on the last applied command, in Unix milliseconds.</summary>
    public long Time { get; private set; }

    /// <summary>The command format version. The first level 2 command raises it, so an offline replica can derive it from the log.</summary>
    public int FeatureLevel { get; private set; } = 1;

    public JobIds Ids => _ids;

    /// <summary>The ids of the jobs that the last command has removed from a consumer group or turned into dead letters.</summary>
    public List<string> FinishedIds { get; } = [];

    public IEnumerable<Assignment> RunningJobs => Processes.SelectMany(static process => process.RunningJobs.Values);

    public IReadOnlyList<ConsumerGroupState> Groups => _groups;

    public IList<WorkerProcess> Processes => _processes.Values;

    /// <summary>When the next delayed job is due or the next dead letter expires, or <see cref="long.MaxValue"/>.</summary>
    public long NextDueAt =>
        _groups.Count == 0 ? long.MaxValue : _groups.Min(static group => Math.Min(group.NextDueAt, group.NextDeadLetterExpiresAt));

    public WorkerProcess? FindProcess(ulong session) => _processes.GetValueOrDefault(session);

    public ConsumerGroupState? FindGroup(string name)
    {
        // A loop avoids allocating a predicate, because every replica calls this method for every job.
        foreach (var group in _groups)
        {
            if (group.Name == name)
                return group;
        }

        return null;
    }

    /// <summary>
    /// Returns the progress of a level 1 recurring job, or null if the job is unknown. The result reuses the record of a single occurrence:
    /// all occurrences up to its <c>Time</c> have been enqueued, most recently with the schedule in its <c>Definition</c>.
    /// </summary>
    public ScheduleOccurrence? FindLevelOneProgress(string name) => _levelOneSchedules.GetValueOrDefault(name);

    /// <summary>Prevents a restored queue from reusing job numbers, by which operators and handlers identify jobs.</summary>
    public void SkipNumbers(NumberSkip skip) => _lastJobNumber = (long)skip.AdvanceCounter((ulong)_lastJobNumber);

    public void Apply(JobCommand command, long time)
    {
        LastDroppedJobs.Clear();
        if (!Sessions.IsNew(command.Number))
            return;
        Time = Math.Max(Time, time);
        FinishedIds.Clear();
        var extension = command.Extension;
        if (extension is not null)
            FeatureLevel = 2;
        _keepsUnsubscribedJobs = extension is { KeepsUnsubscribedJobs: true } || Unsubscribed is not null;

        // Register the sender and its consumer groups, and handle everything that has become due.
        var sender = RenewLease(command.Number.Session, command.WorkerHeartbeat, extension?.Subscriptions);
        var allGroupsExist = Array.TrueForAll(command.AdmissionSettings.Groups, TryEnsureGroup);
        _ids.Expire(Time);
        foreach (var group in _groups)
        {
            group.Counters.SampleIfDue(Time);
            group.PromoteDueJobs(Time, maxDueJobsPerCommand);
            ApplyRetention(group);
        }

        var results = ApplyRequests(command, sender, allGroupsExist);

        // Remove the processes that have left or whose leases have expired.
        if (sender is { Heartbeat.Offers: [], RunningJobs.Count: 0 })
            _processes.Remove(sender.Session); // the process has no workers and no running jobs
        foreach (var expiration in command.Expirations)
            ExpireLease(expiration, command.AdmissionSettings);

        if (Unsubscribed is { Bytes: 0 } emptyGroup)
            _groups.Remove(emptyGroup);

        // Assign jobs to workers. A job that an expired lease has interrupted goes only to the sender, which is known to be alive.
        foreach (var group in _groups)
            Dispatch(group, FindProcess(sender.Session));
        Sessions.Record(command.Number, PostcardSerializer.Default.Encode(new JobReply([.. results])));
        Invariant.Always(_jobBytes >= 0, "a job is released only once");
    }

    /// <summary>Returns one result for each settlement, job, operation and control, in that order.</summary>
    private List<int> ApplyRequests(JobCommand command, WorkerProcess sender, bool allGroupsExist)
    {
        var admission = command.AdmissionSettings;
        var results = new List<int>(command.Settlements.Length + command.Jobs.Length);
        foreach (var settlement in command.Settlements)
            results.Add(Settle(sender, settlement, admission));
        var isFull = false; // set by the first job that does not fit
        var origin = command.Extension?.Origin ?? JobOrigin.Publisher;
        for (var i = 0; i < command.Jobs.Length; i++)
        {
            results.Add(allGroupsExist
                ? Enqueue(command.Jobs[i], command.Extension?.Details[i] ?? default, origin, admission, ref isFull)
                : JobReply.TooManyGroups);
        }

        results.AddRange(command.Operations.Select(ApplyOperation));
        foreach (var control in command.Extension?.Controls ?? [])
            results.Add(ApplyControl(control, admission));
        return results;
    }

    private bool TryEnsureGroup(string name)
    {
        if (FindGroup(name) is not null)
            return true;
        if (_groups.Count >= JobLimits.MaxConsumerGroups)
            return false;

        // Jobs that are enqueued before any consumer group exists wait in a nameless placeholder, which the first group takes over.
        var hasPlaceholderToRename = _groups is [{ Name: "" }];
        if (!hasPlaceholderToRename)
        {
            // A new group receives all job types.
            var policy = new GroupPolicy(Subscription.Unrestricted, TypeRetentionDeadline: null, IsPaused, FormerTypes: []);
            _groups.Add(new ConsumerGroupState(new ConsumerGroupCounters()) { Policy = policy });
        }

        _groups[^1].Counters.Name = name;
        _groups[^1].Counters.SampleIfDue(Time);
        return true;
    }

    /// <summary>
    /// Marks all occurrences of a recurring job up to the current time as enqueued. Occurrences that were missed during an outage therefore
    /// result in a single run.
    /// </summary>
    private void RecordLevelOneProgress(string name, string definition)
    {
        var mustEvict = _levelOneSchedules.Count == JobLimits.MaxSchedules && !_levelOneSchedules.ContainsKey(name);
        if (mustEvict && _levelOneSchedules.Values.MinBy(static record => record.Time) is { } oldestRecord)
            _levelOneSchedules.Remove(oldestRecord.Name);
        _levelOneSchedules[name] = new ScheduleOccurrence(name, definition, Time);
    }

    /// <summary>Returns a <see cref="JobReply"/> code or, for dead letters, the number of affected jobs.</summary>
    private int ApplyOperation(QueueOperation operation)
    {
        switch (operation.Verb)
        {
            case Verb.AddSchedule when FindLevelOneProgress(operation.Name) is null:
                RecordLevelOneProgress(operation.Name, operation.Definition);
                return JobReply.Accepted;
            case Verb.RemoveGroup when FindGroup(operation.Name) is { } group:
                return RemoveGroup(group);
            case Verb.Requeue or Verb.Remove:
                var selectedGroups = _groups.Where(group => operation.Name == "" || group.Name == operation.Name); // no name selects all
                return selectedGroups.Sum(group => RequeueOrRemoveDeadLetters(group, operation));
            default:
                return JobReply.Ignored;
        }
    }

    private int RemoveGroup(ConsumerGroupState group)
    {
        if (Processes.Any(process => process.FindOffer(group.Name) is not null || process.CountRunning(group.Name) > 0))
            return JobReply.GroupInUse;
        var allJobs = group.CopyLists().SelectMany(static list => list.Jobs); // one list per job state, such as ready or delayed
        foreach (var job in allJobs)
            ReleaseBytesAndId(group, job, group.DeadLetters.ContainsKey(job.Number) ? JobState.Discarded : JobState.Canceled);
        _groups.Remove(group);
        return JobReply.Accepted;
    }

    private int RequeueOrRemoveDeadLetters(ConsumerGroupState group, QueueOperation operation)
    {
        StoredJob[] selectedJobs = [];
        if (operation.Number == AllJobNumbers)
            selectedJobs = [.. group.DeadLetters.Values];
        else if (group.DeadLetters.TryGetValue(operation.Number, out var deadLetter))
            selectedJobs = [deadLetter];
        foreach (var job in selectedJobs)
        {
            if (operation.Verb == Verb.Remove)
                Delete(group, job);
            else
                group.Add(UpdateJob(group, group.Take(JobListKind.DeadLetters, job), dueAt: Time, history: null), Time);
        }

        return selectedJobs.Length;
    }
}
