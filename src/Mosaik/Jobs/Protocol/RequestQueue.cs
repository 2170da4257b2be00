using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Services.Protocol.Sessions;

namespace Mosaik.Jobs.Protocol;

/// <summary>Applies backpressure to the calls of a process. While the work queue is full, jobs wait in order and operations pass them.</summary>
/// <param name="maxBytes">The limit of the work queue, which also bounds the calls that wait here.</param>
/// <param name="timeout">How long a call may take.</param>
/// <param name="answered">Receives each call when it has a result.</param>
internal sealed class RequestQueue(long maxBytes, TimeSpan timeout, List<JobRequest> answered)
{
    private const int BatchBytes = 256 * 1024;

    // Remembered ids expire only when a command is applied, so a full queue may have more room than the local replica shows.
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    // All releases ignore an occurrence that is not due, and the removal of a dead letter that does not exist.
    private static readonly NewJob NoJob = new(JobBody.Encode([]), 0, new Occurrence("", "", long.MaxValue));
    private static readonly Operation NoOperation = new(Verb.Remove, "", -1, "");

    private long _bytes;
    private TimeSpan? _probeAt;

    private SessionCore<JobRequest> Jobs => field ??= new(Fail);

    private SessionCore<JobRequest> Operations => field ??= new(Fail);

    public void Add(JobRequest request, TimeSpan now)
    {
        if (_bytes == 0)
            _probeAt = null; // no call that found the queue full is still pending
        (request.StartedAt, request.Timeout) = (now, timeout);
        _bytes += request.Bytes;
        if (request.Operation is null ? request.Bytes > maxBytes || _bytes > Math.Max(maxBytes, 64 * BatchBytes) : Operations.WaitingCount >= 64 * JobLimits.BatchItems)
            Answer(request, JobReply.Full);
        else
            (request.Operation is null ? Jobs : Operations).Add(request);
    }

    /// <summary>When there is a request to send.</summary>
    public TimeSpan NextSend(JobTableCore table) =>
        Operations.WaitingCount > 0 ? TimeSpan.Zero
        : Jobs.Next is not { } first ? TimeSpan.MaxValue
        : _probeAt is { } probeAt && table.Bytes + table.BytesOf(first.Job) > maxBytes ? probeAt : TimeSpan.Zero;

    public void Take(JobTableCore table, TimeSpan now)
    {
        // The first job is sent even if it does not seem to fit, because only the state machine can decide that.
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

    /// <summary>Handles the results of the last <see cref="Take"/>. They are empty if the outcome is unknown.</summary>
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
