using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Services.Protocol.Sessions;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Queues this process's requests and applies backpressure. While the work queue is full, enqueue requests wait in order, and
/// administrative operations bypass them.
/// </summary>
/// <param name="maxBytes">The work queue's size limit. It also limits the total size of the requests that wait here.</param>
/// <param name="timeout">The timeout of each request.</param>
/// <param name="answered">The list to which completed requests are added.</param>
internal sealed class RequestQueue(long maxBytes, TimeSpan timeout, List<JobRequest> answered)
{
    private const int BatchBytes = 256 * 1024;

    // How often to retry while the work queue appears full. Deduplication ids expire only when a command is applied, so the retry itself
    // may free enough space.
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    // No-op replacements for canceled requests. All releases ignore a recurring job that is not due yet, and a request to remove a dead
    // letter that does not exist.
    private static readonly NewJob NoJob = new(JobBody.Encode([]), 0, new Occurrence("", "", long.MaxValue));
    private static readonly Operation NoOperation = new(Verb.Remove, "", -1, "");

    private long _bytes;
    private TimeSpan? _probeAt;

    private SessionCore<JobRequest> Jobs => field ??= new(Fail);

    private SessionCore<JobRequest> Operations => field ??= new(Fail);

    public void Add(JobRequest request, TimeSpan now)
    {
        if (_bytes == 0)
            _probeAt = null; // no earlier request is still waiting for space
        (request.StartedAt, request.Timeout) = (now, timeout);
        _bytes += request.Bytes;
        if (request.Operation is null ? request.Bytes > maxBytes || _bytes > Math.Max(maxBytes, 64 * BatchBytes) : Operations.WaitingCount >= 64 * JobLimits.BatchItems)
            Answer(request, JobReply.Full);
        else
            (request.Operation is null ? Jobs : Operations).Add(request);
    }

    /// <summary>Returns the time at which the next request should be sent.</summary>
    public TimeSpan NextSend(JobTableCore table) =>
        Operations.WaitingCount > 0 ? TimeSpan.Zero
        : Jobs.Next is not { } first ? TimeSpan.MaxValue
        : _probeAt is { } probeAt && table.Bytes + table.BytesOf(first.Job) > maxBytes ? probeAt : TimeSpan.Zero;

    public void Take(JobTableCore table, TimeSpan now)
    {
        // Send the first job even if the local replica shows too little space, because only the state machine can decide whether the job
        // fits.
        for (var (freeBytes, bytes) = (maxBytes - table.Bytes, 0); Jobs.BatchCount < JobLimits.BatchItems && bytes < BatchBytes && Jobs.Next is { } request; Jobs.TakeNext())
        {
            (freeBytes, bytes) = (freeBytes - table.BytesOf(request.Job), bytes + request.Bytes);
            if (freeBytes < 0 && (Jobs.BatchCount > 0 || now < _probeAt))
                break;
        }

        while (Operations is { BatchCount: < JobLimits.BatchItems, WaitingCount: > 0 })
            Operations.TakeNext();
    }

    public NewJob[] BuildJobs() => Jobs.Build(static request => request.Job, NoJob);

    public Operation[] BuildOperations() => Operations.Build(static request => request.Operation ?? NoOperation, NoOperation);

    /// <summary>
    /// Handles the results of the batch from the last <see cref="Take"/> call. <paramref name="results"/> is empty if the outcome is
    /// unknown.
    /// </summary>
    public void OnResults(ReadOnlyMemory<int> results, TimeSpan now)
    {
        var jobs = Jobs.BatchCount;
        if (jobs > 0)
            _probeAt = results.Span.Contains(JobReply.Full) ? now + ProbeInterval : null;
        Jobs.Complete(OnResult);
        Operations.Complete((request, i) => OnResult(request, jobs + i));

        void OnResult(JobRequest request, int index)
        {
            if ((results.IsEmpty ? JobReply.Unknown : results.Span[index]) is not JobReply.Full and var result)
                Answer(request, result);
        }
    }

    /// <summary>Fails the calls whose deadline has passed, and returns the next deadline.</summary>
    public TimeSpan Expire(TimeSpan now, TimeSpan timeoutsStartAt = default)
    {
        Jobs.Postpone(timeoutsStartAt);
        Operations.Postpone(timeoutsStartAt);
        return TimeMath.Min(Jobs.Expire(now), Operations.Expire(now));
    }

    private void Fail(JobRequest request, OfflineOutcome outcome) => Answer(
        request, outcome == OfflineOutcome.Unknown ? JobReply.Unknown : request.Operation is null && _probeAt is not null ? JobReply.Full : JobReply.NotSubmitted);

    private void Answer(JobRequest request, int result)
    {
        if (request.IsAnswered)
            return;
        request.Result = result;
        _bytes -= request.Bytes;
        answered.Add(request);
    }
}
