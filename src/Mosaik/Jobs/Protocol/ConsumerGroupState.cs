namespace Mosaik.Jobs.Protocol;

/// <summary>
/// The state of one consumer group, a named set of workers that share a work queue's jobs. Holds the group's settings and the jobs that are
/// not running. Each such job is in one list (<see cref="JobListKind"/>). Times are Unix milliseconds on the queue's replicated clock.
/// </summary>
/// <remarks>
/// Jobs with the same ordering key run one at a time. When a Delayed job becomes due, it acquires its key and is Ready, or is Blocked while
/// another job owns the key. A job keeps its key across retries, so a pending job with a <c>History</c> of attempts already owns its key.
/// </remarks>
internal sealed class ConsumerGroupState(ConsumerGroupCounters counters)
{
    private readonly SortedSet<StoredJob>[] _jobsByListKind =
        [.. Enum.GetValues<JobListKind>().Select(static _ => new SortedSet<StoredJob>(StoredJob.DueTimeComparer))];

    // In these two collections, a job's body stands for its ordering key: the comparer reads only the key inside the body.
    private readonly HashSet<byte[]> _ownedKeys = new(JobBody.OrderingKeyComparer);
    private readonly Dictionary<byte[], Queue<StoredJob>> _blockedByKey = new(JobBody.OrderingKeyComparer);

    // The index is built on first use, so that a queue whose jobs are never looked up does not spend memory on the index.
    private Dictionary<long, StoredJob>? _jobsByNumber;
    private int _unloadedWaitingCount, _unloadedDelayedCount; // the jobs that Unload has dropped from memory

    public ConsumerGroupCounters Counters { get; } = counters;

    public string Name => Counters.Name;

    /// <summary>The settings, such as the subscribed job types. A new group accepts all types, and has no unsubscribed types to track.</summary>
    public GroupPolicy Policy { get; set; } = new(Subscription.Unrestricted, TypeRetentionDeadline: null, IsPaused: false, FormerTypes: []);

    /// <summary>The size of the group's jobs, including its running jobs.</summary>
    public long Bytes { get; set; }

    /// <summary>
    /// The failed attempts since the last completed job. Snapshots omit this diagnostic value, so replicas may disagree on it.
    /// </summary>
    public (long Count, string LastError) RecentFailures { get; set; } = (0, "");

    /// <summary>The DeadLetters list, indexed by job number. The due time of a dead letter is the time of its final failure.</summary>
    public SortedDictionary<long, StoredJob> DeadLetters { get; } = [];

    /// <summary>The running hashes that must see each change of a list.</summary>
    public List<JobListHash> ListObservers { get; } = [];

    public bool HasReadyJobs => this[JobListKind.Ready].Count > 0;

    public int WaitingCount =>
        this[JobListKind.Ready].Count + this[JobListKind.Blocked].Count + this[JobListKind.Interrupted].Count + _unloadedWaitingCount;

    /// <summary>The number of jobs that are reported as delayed.</summary>
    public int Delayed => this[JobListKind.Delayed].Count + this[JobListKind.Successor].Count + _unloadedDelayedCount;

    public long NextDueAt => GetEarliestDueTime(JobListKind.Delayed);

    /// <summary>When the retention time of the oldest dead letter ends, or <see cref="long.MaxValue"/>.</summary>
    public long NextDeadLetterExpiresAt => Policy.Subscription.RetentionMs > 0 && DeadLetters.Count > 0
        ? GetEarliestDueTime(JobListKind.DeadLetters) + Policy.Subscription.RetentionMs
        : long.MaxValue;

    /// <summary>When the longest-waiting job became due, or <see cref="long.MaxValue"/> if no job is waiting.</summary>
    public long OldestDueAt => Math.Min(OldestReadyAt, GetEarliestDueTime(JobListKind.Blocked));

    /// <summary>Like <see cref="OldestDueAt"/>, but without the jobs that wait for their ordering key.</summary>
    public long OldestReadyAt => Math.Min(GetEarliestDueTime(JobListKind.Ready), GetEarliestDueTime(JobListKind.Interrupted));

    /// <summary>The jobs in one list, ordered by due time. Callers must not modify the set.</summary>
    public SortedSet<StoredJob> this[JobListKind list] => _jobsByListKind[(int)list];

    public static JobState GetState(JobListKind list) => list switch
    {
        JobListKind.DeadLetters => JobState.DeadLetter,
        JobListKind.Delayed or JobListKind.Successor => JobState.Delayed,
        _ => JobState.Waiting,
    };

    public IEnumerable<SortedSet<StoredJob>> GetLists(JobState state) => _jobsByListKind.Where((_, list) => GetState((JobListKind)list) == state);

    public StoredJob? Find(long number)
    {
        _jobsByNumber ??= _jobsByListKind.SelectMany(static jobs => jobs).ToDictionary(static job => job.Number);
        return _jobsByNumber.GetValueOrDefault(number);
    }

    public JobListKind GetListKind(StoredJob job) => (JobListKind)Array.FindIndex(_jobsByListKind, jobs => jobs.Contains(job));

    public void Add(StoredJob job, long now)
    {
        // PromoteDueJobs moves a limited number per command, so due jobs may remain in the delayed list. A new job must not overtake them.
        if (job.DueAt > now || NextDueAt <= now)
            AddToList(JobListKind.Delayed, job);
        else
            AddDueJob(job);
    }

    public void PromoteDueJobs(long now, int maxCount)
    {
        for (var i = 0; i < maxCount && NextDueAt <= now; i++)
            AddDueJob(TakeFirst(JobListKind.Delayed));
    }

    /// <summary>Adds a job to a list without acquiring the job's ordering key.</summary>
    public void AddToList(JobListKind list, StoredJob job)
    {
        var isInterrupted = list == JobListKind.Ready && job.History is { CrashCount: > 0 };
        this[isInterrupted ? JobListKind.Interrupted : list].Add(job);
        foreach (var observer in ListObservers)
            observer.OnChanged(isInterrupted ? JobListKind.Interrupted : list, job, isAdded: true);
        _jobsByNumber?.Add(job.Number, job);
        if (list == JobListKind.DeadLetters)
            DeadLetters.Add(job.Number, job);
        if (list != JobListKind.Blocked)
            return;
        if (!_blockedByKey.TryGetValue(job.Body, out var waiters))
            _blockedByKey.Add(job.Body, waiters = new Queue<StoredJob>(1));
        waiters.Enqueue(job);
    }

    public StoredJob TakeFirst(JobListKind list) => Take(list, this[list].Min!); // callers check that the list is not empty

    /// <summary>Removes a job from its list without releasing the job's ordering key.</summary>
    public StoredJob Take(JobListKind list, StoredJob job)
    {
        this[list].Remove(job);
        foreach (var observer in ListObservers)
            observer.OnChanged(list, job, isAdded: false);
        _jobsByNumber?.Remove(job.Number);
        if (list == JobListKind.DeadLetters)
            DeadLetters.Remove(job.Number);

        // A blocked job also leaves its key's queue. The queue is re-added under the next job's body, so that this body can be collected.
        if (list != JobListKind.Blocked || !_blockedByKey.Remove(job.Body, out var waiters))
            return job;
        if (waiters.Peek().Number == job.Number)
            waiters.Dequeue();
        else
            waiters = Exclude(waiters, job.Number);
        if (waiters.TryPeek(out var next))
            _blockedByKey.Add(next.Body, waiters);
        return job;

        static Queue<StoredJob> Exclude(Queue<StoredJob> jobs, long number) => new(jobs.Where(other => other.Number != number));
    }

    /// <summary>Removes a job from whichever list holds it, and releases the ordering key if the job owns the key.</summary>
    public void Remove(StoredJob job)
    {
        var list = GetListKind(job);
        Take(list, job);
        if (IsKeyOwner(list, job))
            ReleaseKey(job);
    }

    /// <summary>Releases the ordering key of a finished job, and unblocks the next job with that key.</summary>
    public void ReleaseKey(StoredJob job)
    {
        if (HasKey(job) && _ownedKeys.Remove(job.Body) && _blockedByKey.TryGetValue(job.Body, out var waiters))
            AddDueJob(Take(JobListKind.Blocked, waiters.Peek()));
    }

    /// <summary>Acquires the job's ordering key, if the job has one. Returns false if another job owns the key.</summary>
    public bool TryAcquireKey(StoredJob job) => !HasKey(job) || _ownedKeys.Add(job.Body);

    /// <summary>Whether a job with the ordering key of <paramref name="body"/> is ready, running or waiting for a retry.</summary>
    public bool IsKeyInUse(byte[] body) => _ownedKeys.Contains(body);

    /// <summary>Returns a shallow copy of all lists, as a snapshot stores them. Blocked jobs keep their order.</summary>
    public (JobListKind Place, StoredJob[] Jobs)[] CopyLists() =>
    [
        (JobListKind.Delayed, [.. this[JobListKind.Delayed]]),
        (JobListKind.Ready, [.. this[JobListKind.Ready], .. this[JobListKind.Interrupted]]),
        (JobListKind.Blocked, [.. _blockedByKey.Values.SelectMany(static waiters => waiters)]),
        (JobListKind.DeadLetters, [.. DeadLetters.Values]),
        (JobListKind.Successor, [.. this[JobListKind.Successor]]),
    ];

    /// <summary>
    /// Drops the waiting and delayed jobs to free memory, because a snapshot is about to replace them. The counts are preserved, so that the
    /// statistics do not report an empty queue meanwhile.
    /// </summary>
    public void Unload()
    {
        _unloadedWaitingCount = WaitingCount;
        _unloadedDelayedCount = Delayed;
        _jobsByNumber = null;
        foreach (var jobs in GetLists(JobState.Waiting).Concat(GetLists(JobState.Delayed)))
            jobs.Clear();
        _blockedByKey.Clear();
        _ownedKeys.Clear();
    }

    public void AddFromSnapshot(JobListKind list, StoredJob job)
    {
        if (IsKeyOwner(list, job))
            TryAcquireKey(job);
        AddToList(list, job);
    }

    private static bool HasKey(StoredJob job) => !new JobBody(job.Body).Key.IsEmpty;

    private static bool IsKeyOwner(JobListKind list, StoredJob job) =>
        list is JobListKind.Ready or JobListKind.Interrupted || (list == JobListKind.Delayed && job.History is not null);

    private long GetEarliestDueTime(JobListKind list) => this[list].Min?.DueAt ?? long.MaxValue;

    private void AddDueJob(StoredJob job)
    {
        var mayRun = job.History is not null || TryAcquireKey(job); // a retried job already owns its key
        AddToList(mayRun ? JobListKind.Ready : JobListKind.Blocked, job);
    }
}

internal enum JobListKind : byte
{
    Delayed,
    Ready,
    Blocked,
    DeadLetters,

    /// <summary>The job has replaced a running job with the same id, and waits for that attempt to end.</summary>
    Successor,

    /// <summary>The job is ready again after its worker's lease expired. Snapshots store it as <see cref="Ready"/>.</summary>
    Interrupted,
}
