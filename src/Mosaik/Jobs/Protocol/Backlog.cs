namespace Mosaik.Jobs.Protocol;

/// <summary>The state of one consumer group: its settings, the jobs that are not assigned to a worker, and the ordering keys in use.</summary>
/// <remarks>
/// Jobs with the same ordering key run one at a time. When a job becomes due, it acquires its key, or is blocked if another job owns the
/// key. A job keeps its key across retries.
/// </remarks>
internal sealed class Backlog(GroupTotals totals)
{
    private readonly SortedSet<StoredJob>[] _places = [.. Enum.GetValues<JobPlace>().Select(static _ => new SortedSet<StoredJob>(StoredJob.ByDueTime))];
    private readonly HashSet<byte[]> _ownedKeys = new(JobBody.ByKey);
    private readonly Dictionary<byte[], Queue<StoredJob>> _blocked = new(JobBody.ByKey);

    // The index is built on first use, so that a queue whose jobs are never looked up does not spend memory on the index.
    private Dictionary<long, StoredJob>? _byNumber;
    private int _unloadedWaiting, _unloadedDelayed;

    public GroupTotals Totals { get; } = totals;

    public string Name => Totals.Name;

    public GroupPolicy Policy { get; set; } = new(Subscription.Unrestricted, null, IsPaused: false, FormerTypes: []);

    /// <summary>The size of the group's jobs, including its running jobs.</summary>
    public long Bytes { get; set; }

    /// <summary>
    /// The failed attempts since the last completed job. Snapshots omit this diagnostic value, so replicas may disagree on it.
    /// </summary>
    public (long Count, string LastError) RecentFailures { get; set; } = (0, "");

    public SortedDictionary<long, StoredJob> Dead { get; } = [];

    public bool HasReady => this[JobPlace.Ready].Count > 0;

    public int Waiting => this[JobPlace.Ready].Count + this[JobPlace.Blocked].Count + this[JobPlace.Interrupted].Count + _unloadedWaiting;

    public int Delayed => this[JobPlace.Delayed].Count + this[JobPlace.Successor].Count + _unloadedDelayed;

    public long NextDue => GetFirstTime(JobPlace.Delayed);

    /// <summary>When the retention time of the oldest dead letter ends, or <see cref="long.MaxValue"/>.</summary>
    public long NextDeletion => Policy.Subscription.RetentionMs is > 0 and var retention && Dead.Count > 0 ? GetFirstTime(JobPlace.Dead) + retention : long.MaxValue;

    /// <summary>When the longest-waiting job became due, or <see cref="long.MaxValue"/> if no job is waiting.</summary>
    public long OldestDue => Math.Min(OldestReady, GetFirstTime(JobPlace.Blocked));

    /// <summary>Like <see cref="OldestDue"/>, but without the jobs that wait for their ordering key.</summary>
    public long OldestReady => Math.Min(GetFirstTime(JobPlace.Ready), GetFirstTime(JobPlace.Interrupted));

    /// <summary>The jobs in one list, ordered by due time. Callers must not modify the set.</summary>
    public SortedSet<StoredJob> this[JobPlace place] => _places[(int)place];

    public static JobState GetState(JobPlace place) =>
        place switch { JobPlace.Dead => JobState.DeadLetter, JobPlace.Delayed or JobPlace.Successor => JobState.Delayed, _ => JobState.Waiting };

    public IEnumerable<SortedSet<StoredJob>> GetSets(JobState state) => _places.Where((_, place) => GetState((JobPlace)place) == state);

    public StoredJob? Find(long number) => (_byNumber ??= _places.SelectMany(static jobs => jobs).ToDictionary(static job => job.Number)).GetValueOrDefault(number);

    public JobPlace GetPlace(StoredJob job) => (JobPlace)Array.FindIndex(_places, jobs => jobs.Contains(job));

    public void Add(StoredJob job, long now)
    {
        // Promotion is limited per command, so due jobs may remain in the delayed list. A new job must not overtake them.
        if (job.DueAt > now || NextDue <= now)
            Put(JobPlace.Delayed, job);
        else
            Admit(job);
    }

    public void Promote(long now, int limit)
    {
        for (var i = 0; i < limit && NextDue <= now; i++)
            Admit(TakeFirst(JobPlace.Delayed));
    }

    /// <summary>Adds a job to a list without acquiring the job's ordering key.</summary>
    public void Put(JobPlace place, StoredJob job)
    {
        this[place == JobPlace.Ready && job.History?.Crashes > 0 ? JobPlace.Interrupted : place].Add(job);
        _byNumber?.Add(job.Number, job);
        if (place == JobPlace.Dead)
            Dead.Add(job.Number, job);
        if (place != JobPlace.Blocked)
            return;
        if (!_blocked.TryGetValue(job.Body, out var waiters))
            _blocked.Add(job.Body, waiters = new Queue<StoredJob>(1));
        waiters.Enqueue(job);
    }

    public StoredJob TakeFirst(JobPlace place) => Take(place, this[place].Min!); // callers check that the list is not empty

    /// <summary>Removes a job from its list without releasing the job's ordering key.</summary>
    public StoredJob Take(JobPlace place, StoredJob job)
    {
        this[place].Remove(job);
        _byNumber?.Remove(job.Number);
        if (place == JobPlace.Dead)
            Dead.Remove(job.Number);
        if (place != JobPlace.Blocked || !_blocked.Remove(job.Body, out var waiters))
            return job;
        if (waiters.Peek().Number == job.Number)
            waiters.Dequeue();
        else
            waiters = Exclude(waiters, job.Number);
        if (waiters.TryPeek(out var next))
            _blocked.Add(next.Body, waiters); // the entry gets a new key so that the removed job's body can be collected
        return job;

        static Queue<StoredJob> Exclude(Queue<StoredJob> jobs, long number) => new(jobs.Where(other => other.Number != number));
    }

    /// <summary>Removes a job from whichever list holds it, and releases the ordering key if the job owns the key.</summary>
    public void Remove(StoredJob job)
    {
        var place = GetPlace(job);
        Take(place, job);
        if (IsKeyOwner(place, job))
            ReleaseKey(job);
    }

    /// <summary>Releases the ordering key of a finished job, and unblocks the next job with that key.</summary>
    public void ReleaseKey(StoredJob job)
    {
        if (HasKey(job) && _ownedKeys.Remove(job.Body) && _blocked.TryGetValue(job.Body, out var waiters))
            Admit(Take(JobPlace.Blocked, waiters.Peek()));
    }

    /// <summary>Acquires the job's ordering key, if the job has one. Returns false if another job owns the key.</summary>
    public bool TryOwnKey(StoredJob job) => !HasKey(job) || _ownedKeys.Add(job.Body);

    /// <summary>Whether a job with the ordering key of <paramref name="body"/> is ready, running or waiting for a retry.</summary>
    public bool OwnsKey(byte[] body) => _ownedKeys.Contains(body);

    /// <summary>Returns a shallow copy of all job lists. Blocked jobs keep their order.</summary>
    public (JobPlace Place, StoredJob[] Jobs)[] Copy() =>
    [
        (JobPlace.Delayed, [.. this[JobPlace.Delayed]]),
        (JobPlace.Ready, [.. this[JobPlace.Ready], .. this[JobPlace.Interrupted]]),
        (JobPlace.Blocked, [.. _blocked.Values.SelectMany(static waiters => waiters)]),
        (JobPlace.Dead, [.. Dead.Values]),
        (JobPlace.Successor, [.. this[JobPlace.Successor]]),
    ];

    /// <summary>
    /// Drops the waiting and delayed jobs to free memory. The counts are preserved, so that the statistics do not report an empty queue.
    /// </summary>
    public void Unload()
    {
        (_unloadedWaiting, _unloadedDelayed, _byNumber) = (Waiting, Delayed, null);
        foreach (var jobs in GetSets(JobState.Waiting).Concat(GetSets(JobState.Delayed)))
            jobs.Clear();
        _blocked.Clear();
        _ownedKeys.Clear();
    }

    /// <summary>Adds a job that was loaded from a snapshot.</summary>
    public void Restore(JobPlace place, StoredJob job)
    {
        if (IsKeyOwner(place, job))
            TryOwnKey(job);
        Put(place, job);
    }

    private static bool HasKey(StoredJob job) => !new JobBody(job.Body).Key.IsEmpty;

    private static bool IsKeyOwner(JobPlace place, StoredJob job) =>
        place is JobPlace.Ready or JobPlace.Interrupted || (place == JobPlace.Delayed && job.History is not null);

    private long GetFirstTime(JobPlace place) => this[place].Min?.DueAt ?? long.MaxValue;

    private void Admit(StoredJob job) => Put(job.History is not null || TryOwnKey(job) ? JobPlace.Ready : JobPlace.Blocked, job);
}

internal enum JobPlace : byte
{
    Delayed,
    Ready,
    Blocked,
    Dead,

    /// <summary>The job has replaced a running job with the same id, and waits for that attempt to end.</summary>
    Successor,

    /// <summary>The job is ready, and has been interrupted by an expired lease. Snapshots store such a job as <see cref="Ready"/>.</summary>
    Interrupted,
}
