using Mosaik.Groups;
using Mosaik.Services.Protocol.Sessions;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Protocol;

/// <summary>
/// Queues this process's requests. Administrative requests and jobs that handlers enqueue bypass the publishers that are waiting for space,
/// because only those requests can drain a full queue.
/// </summary>
/// <param name="maxBytes">The work queue's size limit.</param>
/// <param name="timeout">The timeout of each request.</param>
/// <param name="answered">The list to which completed requests are added.</param>
internal sealed class RequestQueue(long maxBytes, TimeSpan timeout, List<JobRequest> answered)
{
    public const int BatchBytes = 256 * 1024;

    // No-op replacements for canceled requests. All releases ignore a recurring job that is not due yet, and a request to remove a dead
    // letter that does not exist.
    private static readonly NewJob NoJob = new(JobBody.Encode([]), 0, new Occurrence("", "", long.MaxValue));
    private static readonly Operation NoOperation = new(Verb.Remove, "", -1, "");

    private int _turn;

    public bool HasJobs => Array.Exists(Lanes, static lane => lane.Requests.WaitingCount > 0);

    public bool NeedsExtension => Controls.BatchCount > 0 || Lanes[_turn].Requests.Build(static request => request.NeedsExtension, false).Contains(true);

    private EnqueueLane[] Lanes => field ??= [.. Enum.GetValues<JobOrigin>().Select(origin => new EnqueueLane(origin, maxBytes, answered))];

    private SessionCore<JobRequest> Operations => field ??= new(Fail);

    private SessionCore<JobRequest> Controls => field ??= new(Fail);

    public void Add(JobRequest request, TimeSpan now)
    {
        (request.StartedAt, request.Timeout) = (now, timeout);
        if (request.IsJob)
            Lanes[(int)request.Origin].Add(request);
        else if (Operations.WaitingCount + Controls.WaitingCount >= 64 * JobLimits.BatchItems)
            request.TryAnswer(JobReply.Full, answered);
        else
            (request.Control is null ? Operations : Controls).Add(request);
    }

    public TimeSpan NextSend(JobTableCore table) => Operations.WaitingCount + Controls.WaitingCount > 0 ? TimeSpan.Zero : Lanes.Min(lane => lane.GetNextSend(table));

    /// <summary>
    /// Starts a batch, and returns the queue size limit for it. A command has only one limit, so job origins are served round-robin.
    /// </summary>
    public long Take(JobTableCore table, TimeSpan now)
    {
        while (Operations is { BatchCount: < JobLimits.BatchItems, WaitingCount: > 0 })
            Operations.TakeNext();
        for (var i = 0; i < Lanes.Length; i++)
        {
            _turn = (_turn + 1) % Lanes.Length;

            // Administrative requests can enqueue jobs too, and must not use the capacity that is reserved for handlers.
            if (Lanes[_turn].Origin == JobOrigin.Publisher)
                TakeControls();
            if (Lanes[_turn].GetNextSend(table) <= now)
                return Lanes[_turn].Take(table);
            if (Controls.BatchCount > 0)
                break;
        }

        return maxBytes;
    }

    public NewJob[] BuildJobs() => Lanes[_turn].Requests.Build(static request => request.Job, NoJob);

    public Operation[] BuildOperations() => Operations.Build(static request => request.Operation ?? NoOperation, NoOperation);

    public JobControl[] BuildControls() => Controls.Build(static request => request.Control ?? JobControl.Barrier, JobControl.Barrier);

    public CommandExtension BuildExtension(Subscription[]? subscriptions) =>
        new(Lanes[_turn].Origin, Lanes[_turn].Requests.Build(static request => request.Details, default), BuildControls(), subscriptions);

    /// <summary>
    /// Handles the results of the batch from the last <see cref="Take"/> call. <paramref name="results"/> is empty if the outcome is
    /// unknown.
    /// </summary>
    public void OnResults(ReadOnlyMemory<int> results, TimeSpan now)
    {
        var (jobs, operations) = (Lanes[_turn].Requests.BatchCount, Operations.BatchCount);
        Lanes[_turn].OnResults(GetResult, now);
        Operations.Complete((request, i) => request.TryAnswer(GetResult(jobs + i), answered));
        Controls.Complete((request, i) => request.TryAnswer(GetResult(jobs + operations + i), answered));

        int GetResult(int index) => results.IsEmpty ? JobReply.Unknown : results.Span[index];
    }

    /// <summary>Fails the calls whose deadline has passed, and returns the next deadline.</summary>
    public TimeSpan Expire(TimeSpan now, TimeSpan timeoutsStartAt = default)
    {
        var next = Min(ExpireRequests(Operations), ExpireRequests(Controls));
        foreach (var lane in Lanes)
            next = Min(next, ExpireRequests(lane.Requests));
        return next;

        TimeSpan ExpireRequests(SessionCore<JobRequest> requests)
        {
            requests.Postpone(timeoutsStartAt);
            return requests.Expire(now);
        }
    }

    private void TakeControls()
    {
        for (var bytes = 0; bytes < BatchBytes && Controls is { BatchCount: < JobLimits.BatchItems, Next: { } request }; Controls.TakeNext())
            bytes += request.Bytes;
    }

    private void Fail(JobRequest request, OfflineOutcome outcome) =>
        request.TryAnswer(outcome == OfflineOutcome.Unknown ? JobReply.Unknown : JobReply.NotSubmitted, answered);
}
