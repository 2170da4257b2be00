using Mosaik.Groups;
using Mosaik.Services.Protocol.Sessions;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// This process's pending enqueue requests from one <see cref="JobOrigin"/>. While the work queue is full, the requests wait in order.
/// </summary>
/// <param name="origin">The origin, which determines how much of the queue's reserve the requests may use.</param>
/// <param name="maxBytes">The work queue's size limit. It also limits the total size of the requests that wait here.</param>
/// <param name="answered">The list to which completed requests are added.</param>
internal sealed class EnqueueLane(JobOrigin origin, long maxBytes, List<JobRequest> answered)
{
    // How often to retry while the work queue appears full. Deduplication ids expire only when a command is applied, so the retry itself
    // may free enough space.
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    private long _bytes;
    private TimeSpan? _probeAt;

    public JobOrigin Origin => origin;

    public SessionCore<JobRequest> Requests => field ??= new((request, outcome) =>
        Answer(request, outcome == OfflineOutcome.Unknown ? JobReply.Unknown : _probeAt is not null ? JobReply.Full : JobReply.NotSubmitted));

    public void Add(JobRequest request)
    {
        if (_bytes == 0)
            _probeAt = null; // no earlier request is still waiting for space
        _bytes += request.Bytes;
        if (request.Bytes > maxBytes || _bytes > Math.Max(maxBytes, 64 * RequestQueue.BatchBytes))
            Answer(request, JobReply.Full);
        else
            Requests.Add(request);
    }

    public TimeSpan GetNextSend(JobTableCore table) => Requests.Next is not { } first ? TimeSpan.MaxValue
        : _probeAt is { } probeAt && table.Bytes + table.BytesOf(first.Job, first.Details.Type) > GetLimit(table) ? probeAt : TimeSpan.Zero;

    /// <summary>Moves requests into the batch, and returns the size limit that the command must carry.</summary>
    public long Take(JobTableCore table)
    {
        // Send the first job even if the local replica shows too little space, because only the state machine can decide whether the job
        // fits.
        var limit = GetLimit(table);
        var (freeBytes, bytes) = (limit - table.Bytes, 0);
        while (Requests is { BatchCount: < JobLimits.BatchItems, Next: { } request } && bytes < RequestQueue.BatchBytes)
        {
            (freeBytes, bytes) = (freeBytes - table.BytesOf(request.Job, request.Details.Type), bytes + request.Bytes);
            if (freeBytes < 0 && Requests.BatchCount > 0)
                break;
            Requests.TakeNext();
        }

        return limit;
    }

    public void OnResults(Func<int, int> getResult, TimeSpan now)
    {
        if (Requests.BatchCount == 0)
            return;
        _probeAt = null;
        Requests.Complete((request, i) =>
        {
            if (getResult(i) is not JobReply.Full and var result)
                Answer(request, result);
            else
                _probeAt = now + ProbeInterval;
        });
    }

    private long GetLimit(JobTableCore table) => JobLimits.AddReserve(maxBytes, origin, Requests.Next is { } first ? table.BytesOf(first.Job, first.Details.Type) : 0);

    private void Answer(JobRequest request, int result)
    {
        if (request.TryAnswer(result, answered))
            _bytes -= request.Bytes;
    }
}
