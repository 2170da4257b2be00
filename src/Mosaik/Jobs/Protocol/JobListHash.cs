using System.IO.Hashing;
using Mosaik.Postcard;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Hashes one job list as it was when this object was created, while commands keep changing the list. Copying millions of jobs would
/// pause the queue instead.
/// </summary>
/// <remarks>
/// The hash is the sum of the jobs' hashes. A cursor walks the list. A job that is added ahead of the cursor is subtracted in advance,
/// and a job that is removed ahead of it is added at once.
/// </remarks>
internal sealed class JobListHash : IDisposable
{
    private const int JobsPerStep = 16;

    private readonly ConsumerGroupState _group;
    private readonly JobListKind _list;
    private readonly StoredJob? _lastJob; // later jobs are new, and would keep the walk from ending
    private StoredJob? _lastVisited;

    public JobListHash(ConsumerGroupState group, JobListKind list)
    {
        (_group, _list, _lastJob) = (group, list, group[list].Max);
        group.ListObservers.Add(this);
    }

    public ulong Sum { get; private set; }

    /// <summary>Walks the list. Each element is the number of bytes that were hashed.</summary>
    public IEnumerable<int> Walk()
    {
        while (GetNextJobs() is [.., var lastVisited] jobs)
        {
            foreach (var job in jobs)
                Sum += Hash(job);
            _lastVisited = lastVisited;
            yield return (int)jobs.Sum(static job => job.CountBytes());
        }

        Dispose();
    }

    public void OnChanged(JobListKind list, StoredJob job, bool isAdded)
    {
        if (list == _list && IsAhead(job))
            Sum = isAdded ? Sum - Hash(job) : Sum + Hash(job);
    }

    public void Dispose() => _group.ListObservers.Remove(this);

    private static ulong Hash(StoredJob job) => XxHash3.HashToUInt64(
        job.Body, unchecked((long)XxHash3.HashToUInt64(PostcardSerializer.Default.Encode(new SavedChunk { Jobs = [job with { Body = [] }] }))));

    private StoredJob[] GetNextJobs() => (_lastVisited ?? _group[_list].Min) is { } first && _lastJob is { } last && IsInRange(first)
        ? [.. _group[_list].GetViewBetween(first, last).Where(IsAhead).Take(JobsPerStep)]
        : [];

    private bool IsInRange(StoredJob job) => _lastJob is not null && StoredJob.DueTimeComparer.Compare(job, _lastJob) <= 0;

    private bool IsAhead(StoredJob job) => IsInRange(job) && (_lastVisited is null || StoredJob.DueTimeComparer.Compare(job, _lastVisited) > 0);
}
