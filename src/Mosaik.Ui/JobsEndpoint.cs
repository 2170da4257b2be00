using Microsoft.AspNetCore.Http;
using Mosaik.Collections.Driver;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;

namespace Mosaik.Ui;

/// <summary>
/// Serves jobs and schedules to the dashboard. A POST performs an action. A GET returns the JSON that the <c>view</c> parameter selects, or
/// the HTML page if there is no such parameter. Reads use the local replica of the work queue, so they need no quorum.
/// </summary>
internal static class JobsEndpoint
{
    private const int PageSize = 50, PreviewLength = 300, MaxPreviewBytes = 64 * 1024, MaxTokenLength = 4096;

    public static async Task HandleAsync(DashboardRequest request)
    {
        DashboardGuard.RequireDataAccess(request.Context, "MapMosaikJobs");
        var name = request.GetQueryText("queue");
        var queues = request.Node.Jobs.OpenQueues.FindAll(queue => name is null || queue.Name == name);
        try
        {
            var responseTask = request.GetQueryText("view") switch
            {
                _ when HttpMethods.IsPost(request.Context.Request.Method) => JobActions.HandleAsync(request, GetQueue()),
                null when name is not null && queues.Count == 0 => throw CreateNotFound(),
                null => request.WritePageAsync("jobs"),
                "queues" => request.WriteAsync(new JsonTree().AddList("queues", queues.Select(ToJson))),
                "jobs" => request.WriteAsync(ListJobs(request, GetQueue())),
                "job" => request.WriteAsync(FindJob(request, GetQueue())),
                "schedules" => request.WriteAsync(ListSchedules(request, queues)),
                _ => throw new BadHttpRequestException("This replica does not know the requested view. Reload the page."),
            };
            await responseTask.ConfigureAwait(false);
        }
        catch (Exception error) when (error is ArgumentException or (InvalidOperationException and not ObjectDisposedException))
        {
            // The queue validates continuation tokens, states and names, and its messages are written for users.
            throw new BadHttpRequestException(error.Message, error);
        }

        JobDriver GetQueue() => queues.FirstOrDefault() ?? throw CreateNotFound();

        static BadHttpRequestException CreateNotFound() =>
            new("This replica has no such work queue. Register it with AddWorkQueue.", StatusCodes.Status404NotFound);
    }

    public static JobState? ParseStateParameter(DashboardRequest request) => request.GetQueryText("state") switch
    {
        null => null,
        var name when Enum.GetNames<JobState>().Contains(name, StringComparer.Ordinal) => Enum.Parse<JobState>(name),
        _ => throw new BadHttpRequestException($"The parameter 'state' must be one of {string.Join(", ", Enum.GetNames<JobState>())}."),
    };

    private static JsonTree ListJobs(DashboardRequest request, JobDriver queue)
    {
        var state = ParseStateParameter(request) ?? JobState.Waiting;
        bool? isRetry = request.GetQueryText("attempt") switch
        {
            null => null,
            "first" => false,
            "retry" => true,
            _ => throw new BadHttpRequestException("The parameter 'attempt' must be first or retry."),
        };
        var filter = new JobFilter(state, request.GetQueryText("group"), request.GetQueryText("type"), request.GetQueryText("search"), isRetry);
        var page = filter.ReadPage(queue, queue.PayloadFormatter, PageSize, request.GetQueryText("after", MaxTokenLength), limitsScan: true);
        var rows = page.Jobs.Select(job => ToJson(queue, job)
            .Add("error", JobText.Truncate(job.LastError ?? "", PreviewLength))
            .Add("payload", job.Payload.Length > MaxPreviewBytes ? "…" : JobText.Truncate(FormatPayload(queue, job), PreviewLength)));

        // The page of version 0.3 checks "canFilter", and can reach this node during a rolling update.
        return ToJson(queue).Add("state", state.ToString()).Add("canFilter", true).Add("next", page.ContinuationToken).AddList("rows", rows);
    }

    private static JsonTree FindJob(DashboardRequest request, JobDriver queue)
    {
        var id = request.GetQueryText("id"); // chosen by the application
        var number = request.GetQueryNumber("job"); // assigned by the queue
        var group = request.GetQueryText("group");
        JobStatus? job;
        if (number is { } jobNumber) // each consumer group has its own copy of a job
            job = queue.Read(replica => JobQueries.FindCopies(replica, jobNumber).FirstOrDefault(c => group is null || c.ConsumerGroup == group));
        else if (id is not null)
            job = queue.Read(replica => JobQueries.FindStatus(replica, id));
        else
            throw new BadHttpRequestException("The request must have the parameter 'job' or 'id'.");

        if (job is null)
            return ToJson(queue);
        return ToJson(queue).Add("job", ToJson(queue, job)
            .Add("error", job.LastError).Add("payload", ItemRenderer.Truncate(FormatPayload(queue, job)))
            .Add("bytes", job.Payload.Length).Add("orderingKey", job.Key)
            .AddList("headers", job.Headers.Select(static header => new JsonTree().Add("name", header.Key).Add("value", header.Value))));
    }

    private static JsonTree ListSchedules(DashboardRequest request, List<JobDriver> queues)
    {
        var search = request.GetQueryText("search") ?? "";
        var start = int.CreateSaturating(request.GetQueryNumber("from") ?? 0);
        var rows = queues.SelectMany(static queue => queue.Schedules.List(), static (queue, schedule) => (Queue: queue, Schedule: schedule))
            .Where(row => row.Schedule.Name.Contains(search, StringComparison.OrdinalIgnoreCase)).ToList();
        return new JsonTree().Add("count", rows.Count).Add("from", start).Add("pageSize", PageSize).Add("isOffline", queues.Exists(IsOffline))
            .AddList("rows", rows.Skip(start).Take(PageSize).Select(static row => ToJson(row.Queue, row.Schedule)));
    }

    // A replica is unloaded when a snapshot is about to replace it. It has then dropped jobs from memory, so its lists are incomplete.
    private static bool IsOffline(JobDriver queue) => !queue.Group.IsOnline || queue.Read(static replica => replica.IsUnloaded);

    // A job that has left the queue has no consumer group and no payload.
    private static string FormatPayload(JobDriver queue, JobStatus job) =>
        job.ConsumerGroup is null ? "" : ItemRenderer.FormatCell(queue.PayloadFormatter, job.Payload.ToArray());

    private static JsonTree ToJson(JobDriver queue)
    {
        var statistics = queue.GetStatistics();
        return new JsonTree().Add("name", queue.Name).Add("isOffline", IsOffline(queue))
            .Add("isPaused", statistics.IsPaused).Add("concurrencyLimit", statistics.ConcurrencyLimit)
            .Add("bytes", statistics.Bytes).Add("maxBytes", statistics.MaxBytes)
            .AddList("groups", statistics.ConsumerGroups.Select(ToJson));
    }

    private static JsonTree ToJson(ConsumerGroupStatistics group) => new JsonTree()
        .Add("name", group.Name).Add("isPaused", group.IsPaused).Add("workers", group.Workers).Add("oldest", group.OldestAge.TotalMilliseconds)
        .Add("waiting", group.Waiting).Add("delayed", group.Delayed).Add("running", group.Running).Add("dead", group.DeadLetters)
        .Add("enqueued", group.Enqueued).Add("completed", group.Completed).Add("failed", group.Failed);

    private static JsonTree ToJson(JobDriver queue, JobStatus job) => new JsonTree()
        .Add("type", JobText.Truncate(queue.PayloadFormatter.ReadTypeName(job.Payload) ?? "", PreviewLength)).Add("isRetry", job.IsRetry)
        .Add("number", job.Number).Add("state", job.State.ToString()).Add("group", job.ConsumerGroup).Add("id", job.Id)
        .Add("attempts", job.Attempts).Add("time", job.Time).Add("node", job.Node);

    private static JsonTree ToJson(JobDriver queue, JobSchedule schedule) => new JsonTree()
        .Add("queue", queue.Name)
        .Add("name", schedule.Name).Add("cron", schedule.Cron).Add("zone", schedule.TimeZone)
        .Add("isPaused", schedule.IsPaused).Add("isDeclared", schedule.IsDeclared).Add("lastRun", schedule.LastRun).Add("nextRun", schedule.NextRun);
}
