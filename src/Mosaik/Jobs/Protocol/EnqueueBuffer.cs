using Mosaik.Groups;
using Mosaik.Services.Protocol.Sessions;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Buffers this process's requests to add jobs to a replicated work queue. Each batch of requests is sent as one Raft command.
/// If the work queue replies that it is full, the requests wait here in order until the local replica shows enough space or a retry is due.
/// </summary>
/// <param name="origin">Who enqueues the jobs. Job handlers may exceed the size limit by a reserve, so that a full queue can drain.</param>
/// <param name="maxBytes">The work queue's size limit. It also limits the total size of the requests that wait here.</param>
/// <param name="completedRequests">The list to which completed requests are added.</param>
internal sealed class EnqueueBuffer(JobOrigin origin, long maxBytes, List<JobRequest> completedRequests)
{
    // How often to retry while the work queue appears full. The queue removes the expired ids that it keeps for deduplication only when it
    // applies a command, so the retry itself may free enough space.
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private const long MinBufferBytes = 64 * RequestQueue.MaxBatchBytes; // this much may wait here even if maxBytes is smaller

    private long _pendingBytes;
    private TimeSpan? _retryAt; // set while the requests wait for space

    public JobOrigin Origin => origin;

    /// <summary>Holds the waiting requests and the single batch in flight. Calls <see cref="FailRequest"/> on a timeout or cancellation.</summary>
    public SessionCore<JobRequest> Requests => field ??= new(FailRequest);

    public void Add(JobRequest request)
    {
        if (_pendingBytes == 0)
            _retryAt = null; // no earlier request is still waiting for space
        _pendingBytes += request.Bytes;
        if (request.Bytes > maxBytes || _pendingBytes > Math.Max(maxBytes, MinBufferBytes))
            CompleteRequest(request, JobReply.Full);
        else
            Requests.Add(request);
    }

    /// <summary>Returns when to send the next batch. Zero means now, and <see cref="TimeSpan.MaxValue"/> that no request is waiting.</summary>
    public TimeSpan GetNextSendTime(QueueReplicaCore replica)
    {
        if (Requests.NextRequest is null)
            return TimeSpan.MaxValue;
        if (_retryAt is not { } retryAt)
            return TimeSpan.Zero;
        var isStillFull = replica.Bytes + GetNextJobBytes(replica) > GetSizeLimit(replica);
        return isStillFull ? retryAt : TimeSpan.Zero;
    }

    /// <summary>Moves requests into the batch. Returns the size limit to send with it, which the queue's state machine enforces.</summary>
    public long FillBatch(QueueReplicaCore replica)
    {
        // Send the first job even if the local replica shows too little space, because only the state machine can decide whether the job
        // fits.
        var limit = GetSizeLimit(replica);
        var freeBytes = limit - replica.Bytes;
        var batchBytes = 0;
        while (Requests.BatchCount < JobLimits.MaxBatchItems && batchBytes < RequestQueue.MaxBatchBytes && Requests.SkipCanceled() is { } request)
        {
            // A job needs more space in the queue than in the batch, because each subscribed consumer group counts as a copy.
            freeBytes -= replica.GetRequiredBytes(request.Job, request.Details.Type);
            batchBytes += request.Bytes;
            if (freeBytes < 0 && Requests.BatchCount > 0)
                break;
            Requests.MoveNextToBatch();
        }

        return limit;
    }

    /// <summary>Handles the queue's reply to the batch, which has one <see cref="JobReply"/> result code per request.</summary>
    public void OnResults(Func<int, int> getReplyByBatchIndex, TimeSpan sentAt, TimeSpan now)
    {
        if (Requests.BatchCount == 0)
            return;
        _retryAt = null;
        Requests.OnBatchExecuted(sentAt, now);
        Requests.CompleteBatch((request, i) =>
        {
            var reply = getReplyByBatchIndex(i);
            if (reply == JobReply.Full)
                _retryAt = now + RetryInterval; // the request stays incomplete, so it returns to the front of the waiting requests
            else
                CompleteRequest(request, reply);
        });
    }

    public void CompleteRequest(JobRequest request, int result)
    {
        if (request.TryComplete(result, completedRequests))
            _pendingBytes -= request.Bytes;
    }

    private long GetSizeLimit(QueueReplicaCore replica) => JobLimits.GetLimitWithReserve(maxBytes, origin, GetNextJobBytes(replica));

    private long GetNextJobBytes(QueueReplicaCore replica) =>
        Requests.NextRequest is { } request ? replica.GetRequiredBytes(request.Job, request.Details.Type) : 0;

    private void FailRequest(JobRequest request, OfflineOutcome outcome)
    {
        var rejection = _retryAt is null ? JobReply.NotSubmitted : JobReply.Full;
        CompleteRequest(request, outcome == OfflineOutcome.Unknown ? JobReply.Unknown : rejection);
    }
}
