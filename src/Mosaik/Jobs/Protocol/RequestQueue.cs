using Mosaik.Groups;
using Mosaik.Services.Protocol.Sessions;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Buffers this process's requests to a work queue, and selects the batch for the next command. Jobs wait in one buffer per origin (such as
/// publishers or job handlers), and administrative requests wait separately. Publishers that wait for space therefore never block the
/// requests that can drain a full work queue. An administrative request is an "operation" in the original command format (feature
/// level 1), and a "control" in the newer format (level 2).
/// <para>One batch is in flight at a time: call <see cref="StartBatch"/>, the <c>Build</c> methods, and then <see cref="OnResults"/>. A
/// <see cref="SessionCore{TRequest}"/> holds the waiting and the batched requests of one kind.</para>
/// </summary>
internal sealed class RequestQueue(long maxQueueBytes, TimeSpan requestTimeout, List<JobRequest> completedRequests)
{
    public const int MaxBatchBytes = 256 * 1024;

    private const int MaxWaitingAdminRequests = 64 * JobLimits.MaxBatchItems;

    // A canceled request stays in its batch as a no-op, so that the results keep their positions. The no-ops are a recurring job that is
    // never due, the removal of a dead letter that does not exist, and JobControl.Barrier.
    private static readonly NewJob NoOpJob = new(JobBody.Encode([]), DelayMs: 0, new ScheduleOccurrence("", "", Time: long.MaxValue));
    public static readonly QueueOperation NoOpOperation = new(Verb.Remove, Name: "", Number: -1, Definition: "");

    private int _currentBufferIndex;

    public bool HasJobs => Array.Exists(Buffers, static buffer => buffer.Requests.WaitingCount > 0);

    public bool BatchRequiresLevelTwo =>
        Controls.BatchCount > 0 || CurrentBuffer.Requests.BuildBatch(static request => request.RequiresLevelTwo, noOp: false).Contains(true);

    private EnqueueBuffer CurrentBuffer => Buffers[_currentBufferIndex];

    private EnqueueBuffer[] Buffers =>
        field ??= [.. Enum.GetValues<JobOrigin>().Select(origin => new EnqueueBuffer(origin, maxQueueBytes, completedRequests))];

    private SessionCore<JobRequest> Operations => field ??= new(Fail);

    private SessionCore<JobRequest> Controls => field ??= new(Fail);

    public void Add(JobRequest request, TimeSpan now)
    {
        request.StartedAt = now;
        request.Timeout = requestTimeout;
        if (request.IsJob)
            Buffers[(int)request.Origin].Add(request);
        else if (Operations.WaitingCount + Controls.WaitingCount >= MaxWaitingAdminRequests)
            request.TryComplete(JobReply.Full, completedRequests);
        else
            (request.Control is null ? Operations : Controls).Add(request);
    }

    public TimeSpan GetNextSendTime(QueueReplicaCore replica) =>
        Operations.WaitingCount + Controls.WaitingCount > 0 ? TimeSpan.Zero : Buffers.Min(buffer => buffer.GetNextSendTime(replica));

    /// <summary>
    /// Starts a batch, and returns the queue size limit for it. The limit depends on the origin, because handlers may use reserve space.
    /// A command has only one limit, so each batch takes its jobs from one buffer, in round-robin order.
    /// </summary>
    public long StartBatch(QueueReplicaCore replica, TimeSpan now)
    {
        while (Operations is { BatchCount: < JobLimits.MaxBatchItems, WaitingCount: > 0 })
            Operations.MoveNextToBatch();
        for (var i = 0; i < Buffers.Length; i++)
        {
            _currentBufferIndex = (_currentBufferIndex + 1) % Buffers.Length;

            // Controls can enqueue jobs too. They are sent on the publishers' turn, so that they cannot use the reserve.
            if (CurrentBuffer.Origin == JobOrigin.Publisher)
                MoveControlsToBatch();
            if (CurrentBuffer.GetNextSendTime(replica) <= now)
                return CurrentBuffer.FillBatch(replica);
            if (Controls.BatchCount > 0)
                break;
        }

        return maxQueueBytes;
    }

    public NewJob[] BuildJobs() => CurrentBuffer.Requests.BuildBatch(static request => request.Job, NoOpJob);

    public QueueOperation[] BuildOperations() => Operations.BuildBatch(static request => request.Operation ?? NoOpOperation, NoOpOperation);

    public JobControl[] BuildControls() => Controls.BuildBatch(static request => request.Control ?? JobControl.Barrier, JobControl.Barrier);

    public CommandExtension BuildExtension(Subscription[]? subscriptions) =>
        new(CurrentBuffer.Origin, CurrentBuffer.Requests.BuildBatch(static request => request.Details, default), BuildControls(), subscriptions);

    /// <summary>Handles the results of the batch: jobs, then operations, then controls. They are empty if the outcome is unknown.</summary>
    public void OnResults(ReadOnlyMemory<int> results, TimeSpan now)
    {
        var (jobCount, operationCount) = (CurrentBuffer.Requests.BatchCount, Operations.BatchCount);
        CurrentBuffer.OnResults(GetResult, now);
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
        var bytes = 0;
        while (bytes < MaxBatchBytes && Controls.BatchCount < JobLimits.MaxBatchItems && Controls.NextRequest is { } request)
        {
            bytes += request.Bytes;
            Controls.MoveNextToBatch();
        }
    }

    private void Fail(JobRequest request, OfflineOutcome outcome) =>
        request.TryComplete(outcome == OfflineOutcome.Unknown ? JobReply.Unknown : JobReply.NotSubmitted, completedRequests);
}
