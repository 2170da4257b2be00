namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Tracks job ids for deduplication and status queries. An id is retained while the job remains in any consumer group, and then for the
/// duration of the deduplication window.
/// </summary>
internal sealed class JobIds
{
    // These errors do not count against the queue's size limit, so they are truncated.
    private const int ErrorLength = 200;

    private readonly Dictionary<string, IdEntry> _known = new(StringComparer.Ordinal);

    public long Bytes { get; private set; }

    /// <summary>The ids whose job has left all consumer groups, in the order of their expiration. Callers must not modify the set.</summary>
    public SortedSet<IdEntry> Finished { get; } = new(Comparer<IdEntry>.Create(
        static (one, other) => one.Time != other.Time ? one.Time.CompareTo(other.Time) : string.CompareOrdinal(one.Id, other.Id)));

    public static long BytesOf(string? id) => id is null ? 0 : JobLimits.Overhead + (2L * id.Length);

    public bool Contains(string id) => _known.ContainsKey(id);

    public IdEntry? Find(string? id) => id is null ? null : _known.GetValueOrDefault(id);

    public void Set(IdEntry entry)
    {
        if (Find(entry.Id) is not { } previous)
            Bytes += BytesOf(entry.Id);
        else if (previous.Copies == 0)
            Finished.Remove(previous);
        _known[entry.Id] = entry;
        if (entry.Copies == 0)
            Finished.Add(entry);
    }

    /// <summary>Assigns an id to a new job. Replaced jobs that are still running remain included in the id's copy count.</summary>
    public void Assign(string id, long number, int copies, long windowMs, long now)
    {
        var entry = new IdEntry(id, copies + (Find(id)?.Copies ?? 0), windowMs, number, copies > 0 ? JobState.Completed : JobState.Canceled);
        Set(entry.Copies > 0 ? entry : Finish(entry, now));
    }

    /// <summary>Records that one consumer group no longer has the job.</summary>
    public void Release(string id, StoredJob job, JobState outcome, long now)
    {
        var entry = _known[id];
        if (entry.Number == job.Number && outcome >= entry.Outcome)
        {
            var isCompleted = outcome == JobState.Completed;
            entry = entry with { Outcome = outcome, Attempts = job.CountAttempts() + (isCompleted ? 1 : 0), Error = isCompleted ? "" : entry.Error };
        }

        Set(entry.Copies > 1 ? entry with { Copies = entry.Copies - 1 } : Finish(entry, now));
    }

    /// <summary>Lets the next job with this id bypass deduplication. The status of the current job stays available.</summary>
    public void AllowReuse(string id) => Set(_known[id] with { IsReusable = true });

    public void RecordError(StoredJob job, string error)
    {
        if (Find(job.ReadId()) is { } entry && entry.Number == job.Number)
            Set(entry with { Error = JobText.Shorten(error, ErrorLength) });
    }

    public void Expire(long now)
    {
        while (Finished.Min is { Time: var until } entry && until <= now)
        {
            Finished.Remove(entry);
            _known.Remove(entry.Id);
            Bytes -= BytesOf(entry.Id);
        }
    }

    public IdEntry[] ToArray() => [.. _known.Values];

    private static IdEntry Finish(IdEntry entry, long now) => entry with { Copies = 0, Time = now + entry.Time, FinishedAt = now };
}

/// <summary>A retained job id. Snapshots of level 1 omit the outcome and the fields after it, so no command may depend on those fields.</summary>
/// <param name="Id">The id.</param>
/// <param name="Copies">The number of jobs with this id in all consumer groups.</param>
/// <param name="Time">
/// The length of the deduplication window while <paramref name="Copies"/> is above zero; otherwise the time at which the id expires.
/// </param>
/// <param name="Number">The number of the latest job with this id.</param>
/// <param name="Outcome">The least successful outcome of that job in any consumer group so far.</param>
/// <param name="Attempts">The attempts in the consumer group that had the outcome.</param>
/// <param name="FinishedAt">The time at which the last copy left the queue.</param>
/// <param name="Error">The beginning of the last error.</param>
/// <param name="IsReusable">Whether the job was canceled by its id. Commands may depend on this field, because it is always false at level 1.</param>
internal sealed record IdEntry(
    string Id, int Copies, long Time, long Number, JobState Outcome, int Attempts = 0, long FinishedAt = 0, string Error = "", bool IsReusable = false);

/// <summary>The fields of an <see cref="IdEntry"/> that a snapshot of level 1 stores.</summary>
internal readonly record struct KnownId(string Id, int Copies, long Time);
