namespace Mosaik.Jobs.Protocol;

/// <summary>The jobs of one consumer group that are not assigned to a worker. Also tracks which ordering keys are in use.</summary>
/// <remarks>
/// Jobs with the same ordering key run one at a time. When a job becomes due, it acquires its key, or is blocked if another job owns the
/// key. A job keeps its key across retries.
/// </remarks>
internal sealed class Backlog(GroupTotals totals)
{
    private readonly PriorityQueue<StoredJob, StoredJob> _delayed = new(StoredJob.ByDueTime), _ready = new(StoredJob.ByDueTime);
    private readonly HashSet<byte[]> _ownedKeys = new(JobBody.ByKey);
    private readonly Dictionary<byte[], Queue<StoredJob>> _blocked = new(JobBody.ByKey);
    private int _blockedCount, _unloadedDelayed;

    public GroupTotals Totals { get; } = totals;

    public string Name => Totals.Name;

    /// <summary>Ready jobs that were previously interrupted because the lease of the process running them expired.</summary>
    public SortedSet<StoredJob> Interrupted { get; } = new(StoredJob.ByDueTime);

    public SortedDictionary<long, StoredJob> Dead { get; } = [];

    public bool HasReady => _ready.Count > 0;

    public int Waiting => _ready.Count + _blockedCount + Interrupted.Count;

    public int Delayed => _delayed.Count + _unloadedDelayed;

    public long NextDue => DueOf(_delayed);

    /// <summary>When the longest-waiting job became due, or <see cref="long.MaxValue"/> if no job is waiting.</summary>
    public long OldestDue => _blocked.Values.Select(static waiters => waiters.Peek().DueAt).Append(DueOf(_ready)).Append(Interrupted.Min?.DueAt ?? long.MaxValue).Min();

    public void Add(StoredJob job, long now)
    {
        // Promote moves a limited number of jobs per call, so due jobs may remain in the delayed queue. A new job must not overtake them.
        if (job.DueAt > now || NextDue <= now)
            _delayed.Enqueue(job, job);
        else
            Admit(job);
    }

    /// <summary>Makes a bounded number of due jobs ready.</summary>
    public void Promote(long now, int limit)
    {
        for (var i = 0; i < limit && NextDue <= now; i++)
            Admit(Take(_delayed));
    }

    public StoredJob TakeReady() => Take(_ready);

    /// <summary>Releases the ordering key of a completed or dead-lettered job, and unblocks the next job with that key.</summary>
    public void ReleaseKey(StoredJob job)
    {
        if (!HasKey(job) || !_ownedKeys.Remove(job.Body) || !_blocked.Remove(job.Body, out var waiters))
            return;
        var next = waiters.Dequeue();
        _blockedCount--;
        if (waiters.Count > 0)
            _blocked.Add(next.Body, waiters); // re-key the entry so that the finished job's body can be collected
        Admit(next);
    }

    /// <summary>Acquires the job's ordering key, if the job has one. Returns false if another job owns the key.</summary>
    public bool TryOwnKey(StoredJob job) => !HasKey(job) || _ownedKeys.Add(job.Body);

    /// <summary>Returns a shallow copy of all job lists. Blocked jobs keep their order.</summary>
    public (JobPlace Place, StoredJob[] Jobs)[] Copy() =>
    [
        (JobPlace.Delayed, [.. _delayed.UnorderedItems.Select(static item => item.Element)]),
        (JobPlace.Ready, [.. _ready.UnorderedItems.Select(static item => item.Element), .. Interrupted]),
        (JobPlace.Blocked, [.. _blocked.Values.SelectMany(static waiters => waiters)]),
        (JobPlace.Dead, [.. Dead.Values]),
    ];

    /// <summary>
    /// Drops the waiting and delayed jobs to free memory. The counts are preserved, so that the statistics do not report an empty queue.
    /// </summary>
    public void Unload()
    {
        (_blockedCount, _unloadedDelayed) = (_blockedCount + _ready.Count, Delayed);
        _ready.Clear();
        _delayed.Clear();
        _blocked.Clear();
        _ownedKeys.Clear();
    }

    /// <summary>Adds a job that was loaded from a snapshot.</summary>
    public void Restore(JobPlace place, StoredJob job)
    {
        if (place == JobPlace.Ready || (place == JobPlace.Delayed && job.History is not null))
            TryOwnKey(job);
        if (place == JobPlace.Delayed)
            _delayed.Enqueue(job, job);
        else if (place == JobPlace.Ready)
            MakeReady(job);
        else if (place == JobPlace.Blocked)
            Block(job);
        else
            Dead.Add(job.Number, job);
    }

    private static bool HasKey(StoredJob job) => !new JobBody(job.Body).Key.IsEmpty;

    private static long DueOf(PriorityQueue<StoredJob, StoredJob> heap) => heap.TryPeek(out var first, out _) ? first.DueAt : long.MaxValue;

    private static StoredJob Take(PriorityQueue<StoredJob, StoredJob> heap)
    {
        var job = heap.Dequeue();
        if (heap is { Count: 0, Capacity: > 4 * JobLimits.BatchItems })
            heap.TrimExcess();
        return job;
    }

    private void Admit(StoredJob job)
    {
        if (job.History is not null || TryOwnKey(job))
            MakeReady(job);
        else
            Block(job);
    }

    private void MakeReady(StoredJob job)
    {
        if (job.History?.Crashes > 0)
            Interrupted.Add(job);
        else
            _ready.Enqueue(job, job);
    }

    private void Block(StoredJob job)
    {
        if (!_blocked.TryGetValue(job.Body, out var waiters))
            _blocked.Add(job.Body, waiters = new Queue<StoredJob>(1));
        waiters.Enqueue(job);
        _blockedCount++;
    }
}

internal enum JobPlace : byte
{
    Delayed,
    Ready,
    Blocked,
    Dead,
}
