using Mosaik.Groups;
using Mosaik.Services.Protocol.Sessions;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Buffers this process's requests to a work queue. Administrative requests and jobs that handlers enqueue bypass the publishers that are
/// waiting for space, because only those requests can drain a full work queue. An administrative request is an "operation" in the original
/// command format (feature level 1), and a "control" in the newer format (level 2).
/// </summary>
internal sealed class RequestQueue(long maxQueueBytes, TimeSpan requestTimeout, List<JobRequest> completedRequests)
{
    public const int MaxBatchBytes = 256 * 1024;

    // No-op replacements for canceled requests. All releases ignore a recurring job that is not due yet, and a request to remove a dead
    // letter that does not exist. A canceled control is replaced by JobControl.Barrier.
    private static readonly NewJob NoOpJob = new(JobBody.Encode([]), 0, new ScheduleOccurrence("", "", long.MaxValue));
    public static readonly QueueOperation NoOpOperation = new(Verb.Remove, "", -1, "");

    private int _currentBufferIndex;

    public bool HasJobs => Array.Exists(Buffers, static buffer => buffer.Requests.WaitingCount > 0);

    public bool BatchRequiresLevelTwo => Controls.BatchCount > 0 || Buffers[_currentBufferIndex].Requests.BuildBatch(static request => request.RequiresLevelTwo, false).Contains(true);

    private EnqueueBuffer[] Buffers => field ??= [.. Enum.GetValues<JobOrigin>().Select(origin => new EnqueueBuffer(origin, maxQueueBytes, completedRequests))];

    private SessionCore<JobRequest> Operations => field ??= new(Fail);

    private SessionCore<JobRequest> Controls => field ??= new(Fail);

    public void Add(JobRequest request, TimeSpan now)
    {
        (request.StartedAt, request.Timeout) = (now, requestTimeout);
        if (request.IsJob)
            Buffers[(int)request.Origin].Add(request);
        else if (Operations.WaitingCount + Controls.WaitingCount >= 64 * JobLimits.MaxBatchItems)
            request.TryComplete(JobReply.Full, completedRequests);
        else
            (request.Control is null ? Operations : Controls).Add(request);
    }

    public TimeSpan GetNextSendTime(QueueReplicaCore replica) => Operations.WaitingCount + Controls.WaitingCount > 0 ? TimeSpan.Zero : Buffers.Min(buffer => buffer.GetNextSendTime(replica));

    /// <summary>
    /// Starts a batch, and returns the queue size limit for it. A command has only one limit, so job origins are served round-robin.
    /// </summary>
    public long StartBatch(QueueReplicaCore replica, TimeSpan now)
    {
        while (Operations is { BatchCount: < JobLimits.MaxBatchItems, WaitingCount: > 0 })
            Operations.MoveNextToBatch();
        for (var i = 0; i < Buffers.Length; i++)
        {
            _currentBufferIndex = (_currentBufferIndex + 1) % Buffers.Length;

            // Administrative requests can enqueue jobs too, and must not use the capacity that is reserved for handlers.
            if (Buffers[_currentBufferIndex].Origin == JobOrigin.Publisher)
                MoveControlsToBatch();
            if (Buffers[_currentBufferIndex].GetNextSendTime(replica) <= now)
                return Buffers[_currentBufferIndex].FillBatch(replica);
            if (Controls.BatchCount > 0)
                break;
        }

        return maxQueueBytes;
    }

    public NewJob[] BuildJobs() => Buffers[_currentBufferIndex].Requests.BuildBatch(static request => request.Job, NoOpJob);

    public QueueOperation[] BuildOperations() => Operations.BuildBatch(static request => request.Operation ?? NoOpOperation, NoOpOperation);

    public JobControl[] BuildControls() => Controls.BuildBatch(static request => request.Control ?? JobControl.Barrier, JobControl.Barrier);

    public CommandExtension BuildExtension(Subscription[]? subscriptions) =>
        new(Buffers[_currentBufferIndex].Origin, Buffers[_currentBufferIndex].Requests.BuildBatch(static request => request.Details, default), BuildControls(), subscriptions);

    /// <summary>
    /// Handles the results of the batch from the last <see cref="StartBatch"/> call. <paramref name="results"/> is empty if the outcome is
    /// unknown.
    /// </summary>
    public void OnResults(ReadOnlyMemory<int> results, TimeSpan now)
    {
        var (jobCount, operationCount) = (Buffers[_currentBufferIndex].Requests.BatchCount, Operations.BatchCount);
        Buffers[_currentBufferIndex].OnResults(GetResult, now);
        Operations.CompleteBatch((request, i) => request.TryComplete(GetResult(jobCount + i), completedRequests));
        Controls.CompleteBatch((request, i) => request.TryComplete(GetResult(jobCount + operationCount + i), completedRequests));

        int GetResult(int index) => results.IsEmpty ? JobReply.Unknown : results.Span[index];
    }

    /// <summary>Fails the calls whose deadline has passed, and returns the next deadline.</summary>
    public TimeSpan Expire(TimeSpan now, TimeSpan timeoutsStartAt = default)
    {
        var nextDeadline = Min(ExpireRequests(Operations), ExpireRequests(Controls));
        foreach (var buffer in Buffers)
            nextDeadline = Min(nextDeadline, ExpireRequests(buffer.Requests));
        return nextDeadline;

        TimeSpan ExpireRequests(SessionCore<JobRequest> requests)
        {
            requests.PostponeTimeouts(timeoutsStartAt);
            return requests.ExpireRequests(now);
        }
    }

    private void MoveControlsToBatch()
    {
        for (var bytes = 0; bytes < MaxBatchBytes && Controls is { BatchCount: < JobLimits.MaxBatchItems, NextRequest: { } request }; Controls.MoveNextToBatch())
            bytes += request.Bytes;
    }

    private void Fail(JobRequest request, OfflineOutcome outcome) =>
        request.TryComplete(outcome == OfflineOutcome.Unknown ? JobReply.Unknown : JobReply.NotSubmitted, completedRequests);
}
