using Mosaik.Groups;
using Mosaik.Services.Protocol.Sessions;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Buffers this process's requests to a replicated work queue, and batches them into Raft commands. One batch is in flight at a time: call
/// <see cref="StartBatch"/>, the <c>Build</c> methods, and then <see cref="OnResults"/>. Finished requests are added to <c>completedRequests</c>.
/// </summary>
/// <remarks>
/// <para>There are three kinds of request:</para>
/// <list type="bullet">
/// <item><i>Jobs</i> to enqueue. There is one buffer per origin, such as ordinary publishers or running job handlers.</item>
/// <item><i>Operations</i>, the original administrative requests, such as requeuing a dead letter or removing a consumer group.</item>
/// <item><i>Controls</i>, the administrative requests that version 2 of the command format ("level two") added, such as pause and cancel.</item>
/// </list>
/// <para>They all wait separately, so publishers that wait for space never block the requests that can drain a full work queue.</para>
/// </remarks>
internal sealed class RequestQueue(long maxQueueBytes, TimeSpan requestTimeout, List<JobRequest> completedRequests)
{
    public const int MaxBatchBytes = 256 * 1024;

    private const int MaxWaitingAdminRequests = 64 * JobLimits.MaxBatchItems;

    // A canceled request stays in its batch as a no-op, so that the results keep their positions. All releases ignore a recurring job that is
    // not due, and the removal of a dead letter that does not exist. A canceled control becomes JobControl.Barrier.
    public static readonly NewJob NoOpJob = new(JobBody.Encode([]), DelayMs: 0, new ScheduleOccurrence("", "", Time: long.MaxValue));
    public static readonly QueueOperation NoOpOperation = new(Verb.Remove, Name: "", Number: -1, Definition: "");

    private int _currentBufferIndex;
    private TimeSpan _batchStartedAt;
    private (JobRequest Request, JobControl Control)[] _followUps = []; // those of the current batch, which then has no other controls

    public bool HasJobs => Array.Exists(JobBuffers, static buffer => buffer.Requests.WaitingCount > 0);

    /// <summary>Whether any request of the batch can be expressed only in version 2 of the command format.</summary>
    public bool BatchRequiresLevelTwo =>
        Controls.BatchCount > 0 || CurrentBuffer.Requests.BuildBatch(static request => request.RequiresLevelTwo, noOp: false).Contains(true);

    private EnqueueBuffer CurrentBuffer => JobBuffers[_currentBufferIndex];

    private EnqueueBuffer[] JobBuffers =>
        field ??= [.. Enum.GetValues<JobOrigin>().Select(origin => new EnqueueBuffer(origin, maxQueueBytes, completedRequests))];

    // A SessionCore is a FIFO queue of waiting requests, plus those requests that are in the current batch.
    private SessionCore<JobRequest> Operations => field ??= new(Fail);

    private SessionCore<JobRequest> Controls => field ??= new(Fail);

    public void Add(JobRequest request, TimeSpan now)
    {
        request.StartedAt = now;
        request.Timeout = requestTimeout;
        if (request.IsJob)
            JobBuffers[(int)request.Origin].Add(request);
        else if (Operations.WaitingCount + Controls.WaitingCount >= MaxWaitingAdminRequests)
            request.TryComplete(JobReply.Full, completedRequests);
        else
            (request.Control is null ? Operations : Controls).Add(request);
    }

    /// <summary>Whether a publisher's new job must be refused because of overload.</summary>
    public bool MustRefuseJob(TimeSpan now) => JobBuffers[(int)JobOrigin.Publisher].Requests.MustRefuse(now);

    public TimeSpan GetNextSendTime(QueueReplicaCore replica) =>
        Operations.WaitingCount + Controls.WaitingCount > 0 ? TimeSpan.Zero : JobBuffers.Min(buffer => buffer.GetNextSendTime(replica));

    /// <summary>
    /// Starts a batch, and returns the work queue size up to which its jobs are accepted. That limit is higher for job handlers, so that a
    /// full work queue can drain. A command has only one limit, so each batch takes its jobs from one buffer, in round-robin order.
    /// </summary>
    public long StartBatch(QueueReplicaCore replica, TimeSpan now)
    {
        _batchStartedAt = now;
        while (Operations is { BatchCount: < JobLimits.MaxBatchItems, WaitingCount: > 0 })
            Operations.MoveNextToBatch();
        for (var i = 0; i < JobBuffers.Length; i++)
        {
            _currentBufferIndex = (_currentBufferIndex + 1) % JobBuffers.Length;

            // Controls can enqueue jobs too. They are sent on the publishers' turn, so that they do not get the handlers' higher limit.
            if (CurrentBuffer.Origin == JobOrigin.Publisher)
                MoveControlsToBatch();
            if (CurrentBuffer.GetNextSendTime(replica) <= now)
                return FillBatch(replica);
            if (Controls.BatchCount > 0)
                break;
        }

        return maxQueueBytes;
    }

    public NewJob[] BuildJobs() => CurrentBuffer.Requests.BuildBatch(static request => request.Job, NoOpJob);

    public QueueOperation[] BuildOperations() => Operations.BuildBatch(static request => request.Operation ?? NoOpOperation, NoOpOperation);

    public JobControl[] BuildControls() => _followUps.Length > 0
        ? Array.ConvertAll(_followUps, static item => item.Request.IsCompleted ? JobControl.Barrier : item.Control)
        : Controls.BuildBatch(static request => request.Control ?? JobControl.Barrier, JobControl.Barrier);

    /// <summary>Builds the fields that version 2 adds to the command.</summary>
    public CommandExtension BuildExtension(Subscription[]? subscriptions) =>
        new(CurrentBuffer.Origin, CurrentBuffer.Requests.BuildBatch(static request => request.Details, default), BuildControls(), subscriptions);

    /// <summary>Fails the requests of an unsent batch whose job types the queue would drop. The batch then has no-ops in their place.</summary>
    public void RefuseUnsubscribed(Func<IEnumerable<string?>, bool> wouldDrop)
    {
        foreach (var request in GetBatch(CurrentBuffer.Requests).Where(request => wouldDrop([request.Details.Type])))
            CurrentBuffer.CompleteRequest(request, JobReply.Unsubscribed);
        foreach (var request in GetBatch(Controls).Where(request => wouldDrop(request.Control?.GetJobTypes() ?? [])))
            request.TryComplete(JobReply.Unsubscribed, completedRequests);
    }

    /// <summary>Handles the results of the batch: jobs, then operations, then controls. They are empty if the outcome is unknown.</summary>
    public void OnResults(ReadOnlyMemory<int> results, TimeSpan now)
    {
        var (jobCount, operationCount) = (CurrentBuffer.Requests.BatchCount, Operations.BatchCount);
        for (var i = 0; i < _followUps.Length; i++)
        {
            if (_followUps[i] is (var owner, { Verb: ControlVerb.Cancel }))
                owner.CanceledCount += Math.Max(0, GetResult(jobCount + operationCount + i));
        }

        _followUps = [];
        CurrentBuffer.OnResults(GetResult, _batchStartedAt, now);
        Operations.CompleteBatch((request, i) => request.TryComplete(GetResult(jobCount + i), completedRequests));
        Controls.CompleteBatch((request, i) => request.TryComplete(GetResult(jobCount + operationCount + i), completedRequests));

        int GetResult(int index) => results.IsEmpty ? JobReply.Unknown : results.Span[index];
    }

    /// <summary>
    /// Fails the requests that have timed out, and returns the next deadline. Time before <paramref name="timeoutsStartAt"/> is not counted.
    /// </summary>
    public TimeSpan Expire(TimeSpan now, TimeSpan timeoutsStartAt = default)
    {
        var nextDeadline = Min(ExpireRequests(Operations), ExpireRequests(Controls));
        foreach (var buffer in JobBuffers)
            nextDeadline = Min(nextDeadline, ExpireRequests(buffer.Requests));
        return nextDeadline;

        TimeSpan ExpireRequests(SessionCore<JobRequest> requests)
        {
            requests.PostponeTimeouts(timeoutsStartAt);
            return requests.ExpireRequests(now);
        }
    }

    private static IEnumerable<JobRequest> GetBatch(SessionCore<JobRequest> requests) =>
        requests.BuildBatch<JobRequest?>(static request => request, noOp: null).OfType<JobRequest>();

    private long FillBatch(QueueReplicaCore replica)
    {
        var limit = CurrentBuffer.FillBatch(replica);
        if (CurrentBuffer.Origin == JobOrigin.OwnHandler)
            _followUps = [.. GetBatch(CurrentBuffer.Requests).SelectMany(static request => request.FollowUps ?? [], static (request, control) => (request, control))];
        return limit;
    }

    private void MoveControlsToBatch()
    {
        var bytes = 0;
        while (bytes < MaxBatchBytes && Controls.BatchCount < JobLimits.MaxBatchItems && Controls.SkipCanceled() is { } request)
        {
            bytes += request.Bytes;
            Controls.MoveNextToBatch();
        }
    }

    private void Fail(JobRequest request, OfflineOutcome outcome) =>
        request.TryComplete(outcome == OfflineOutcome.Unknown ? JobReply.Unknown : JobReply.NotSubmitted, completedRequests);
}
