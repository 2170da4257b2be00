namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Tracks the ids that applications give their jobs, for deduplication and status queries. Times are Unix milliseconds, and sizes count two
/// bytes per character.
/// </summary>
/// <remarks>
/// <para>Each consumer group holds its own <i>copy</i> of a job. When the last copy leaves the queue, the id is <i>finished</i>. It is kept for
/// the length of the deduplication window, and then expires.</para>
/// <para>A new job can replace a job with the same id. The job number, which the queue assigns, tells the two apart.</para>
/// </remarks>
internal sealed class JobIds
{
    // The error text kept with an id does not count against the queue's size limit, so it is truncated.
    private const int MaxErrorLength = 200;

    private readonly Dictionary<string, IdEntry> _entries = new(StringComparer.Ordinal);

    public long Bytes { get; private set; }

    /// <summary>The ids whose job has left all consumer groups, in the order of their expiration. Callers must not modify the set.</summary>
    public SortedSet<IdEntry> FinishedEntries { get; } = new(Comparer<IdEntry>.Create(static (left, right) =>
        left.WindowOrExpiresAt == right.WindowOrExpiresAt
            ? string.CompareOrdinal(left.Id, right.Id)
            : left.WindowOrExpiresAt.CompareTo(right.WindowOrExpiresAt)));

    public static long GetSize(string? id) => id is null ? 0 : JobLimits.OverheadBytes + ((long)sizeof(char) * id.Length);

    public IdEntry? Find(string? id) => id is null ? null : _entries.GetValueOrDefault(id);

    public void Set(IdEntry entry)
    {
        if (Find(entry.Id) is not { } previousEntry)
            Bytes += GetSize(entry.Id);
        else if (previousEntry.CopyCount == 0)
            FinishedEntries.Remove(previousEntry);
        _entries[entry.Id] = entry;
        if (entry.CopyCount == 0)
            FinishedEntries.Add(entry);
    }

    /// <summary>Assigns an id to a new job. Replaced jobs that still run stay in the copy count.</summary>
    public void Assign(string id, long number, int copyCount, long windowMs, long now)
    {
        var replacedCopyCount = Find(id)?.CopyCount ?? 0;

        // Start with the best outcome, because Release keeps the worst. A job that no consumer group receives counts as Canceled.
        var initialOutcome = copyCount > 0 ? JobState.Completed : JobState.Canceled;
        var entry = new IdEntry(id, copyCount + replacedCopyCount, windowMs, number, initialOutcome);
        Set(entry.CopyCount > 0 ? entry : MarkFinished(entry, now));
    }

    /// <summary>Records that one consumer group no longer has the job. The entry keeps the worst outcome of the id's latest job.</summary>
    public void Release(string id, StoredJob job, JobState outcome, long now)
    {
        var entry = _entries[id];

        // A greater outcome is worse: Completed < Canceled < Discarded.
        if (entry.Number == job.Number && outcome >= entry.Outcome)
        {
            var isCompleted = outcome == JobState.Completed;
            var attempts = job.CountFailedAttempts() + (isCompleted ? 1 : 0);
            entry = entry with { Outcome = outcome, Attempts = attempts, Error = isCompleted ? "" : entry.Error };
        }

        Set(entry.CopyCount > 1 ? entry with { CopyCount = entry.CopyCount - 1 } : MarkFinished(entry, now));
    }

    /// <summary>Lets the next job with this id bypass deduplication. The status of the current job stays available.</summary>
    public void AllowReuse(string id) => Set(_entries[id] with { IsReusable = true });

    public void RecordError(StoredJob job, string error)
    {
        if (Find(job.ReadId()) is { } entry && entry.Number == job.Number)
            Set(entry with { Error = JobText.Truncate(error, MaxErrorLength) });
    }

    public void Expire(long now)
    {
        while (FinishedEntries.Min is { WindowOrExpiresAt: var expiresAt } entry && expiresAt <= now)
        {
            FinishedEntries.Remove(entry);
            _entries.Remove(entry.Id);
            Bytes -= GetSize(entry.Id);
        }
    }

    public IdEntry[] ToArray() => [.. _entries.Values];

    // Starts the deduplication window: WindowOrExpiresAt changes from the window's length to the time at which it ends.
    private static IdEntry MarkFinished(IdEntry entry, long now) =>
        entry with { CopyCount = 0, WindowOrExpiresAt = now + entry.WindowOrExpiresAt, FinishedAt = now };
}

/// <summary>
/// A retained job id. Version 1 of the state machine ("level 1") omits <paramref name="Outcome"/> and the fields after it from snapshots.
/// These fields can therefore differ between replicas, so applying a command must not depend on them.
/// </summary>
/// <param name="Id">The id.</param>
/// <param name="CopyCount">The number of jobs with this id in all consumer groups.</param>
/// <param name="WindowOrExpiresAt">
/// The length of the deduplication window while <paramref name="CopyCount"/> is above zero; otherwise the time at which the id expires.
/// </param>
/// <param name="Number">The number of the latest job with this id.</param>
/// <param name="Outcome">The least successful outcome of that job in any consumer group so far.</param>
/// <param name="Attempts">The attempts in the consumer group that had the outcome.</param>
/// <param name="FinishedAt">The time at which the last copy left the queue.</param>
/// <param name="Error">The beginning of the last error.</param>
/// <param name="IsReusable">
/// Whether the next job with this id bypasses deduplication, because this job was canceled by its id. As an exception, commands may depend
/// on this field: it is always false at level 1.
/// </param>
internal sealed record IdEntry(
    string Id, int CopyCount, long WindowOrExpiresAt, long Number, JobState Outcome,
    int Attempts = 0, long FinishedAt = 0, string Error = "", bool IsReusable = false);

/// <summary>The fields of an <see cref="IdEntry"/> that a snapshot of level 1 stores.</summary>
internal readonly record struct LevelOneIdEntry(string Id, int CopyCount, long WindowOrExpiresAt);
