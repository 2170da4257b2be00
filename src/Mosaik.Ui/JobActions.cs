using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;

namespace Mosaik.Ui;

/// <summary>Performs an operator's action on a work queue, and reports what the action has changed.</summary>
internal static partial class JobActions
{
    public static async Task HandleAsync(DashboardRequest request, JobDriver queue)
    {
        var context = request.Context;
        DashboardGuard.RequireSameOrigin(context.Request);

        // The action is logged first, because the action can take effect even if the request is aborted.
        var logger = context.RequestServices.GetRequiredService<ILoggerFactory>().CreateLogger("Mosaik.Ui");
        var user = JsonTree.EncodeString(context.User.Identity?.Name ?? "");
        var query = QueryString.Create(context.Request.Query).Value;
        ActionRequested(logger, user, query);
        var outcome = await PerformAsync(request, queue).ConfigureAwait(false);
        await request.WriteAsync(new JsonTree().Add("text", outcome)).ConfigureAwait(false);
    }

    private static Task<string> PerformAsync(DashboardRequest request, JobDriver queue)
    {
        var state = JobsEndpoint.ParseStateParameter(request) ?? JobState.DeadLetter;
        var group = request.GetQueryText("group", JobLimits.MaxNameLength);
        var cancellationToken = request.RequestAborted;
        return request.GetQueryText("action") switch
        {
            "requeue" => ChangeJobsAsync(queue.RequeueAsync, "Requeued"),
            "remove" or "cancel" => ChangeJobsAsync(queue.RemoveAsync, state == JobState.DeadLetter ? "Deleted" : "Canceled"),
            "run" => ChangeJobsAsync(queue.RequeueAsync, "Removed the delay of"), // requeuing a delayed job makes it due now
            "pause" => SetPausedAsync(isPaused: true),
            "resume" => SetPausedAsync(isPaused: false),
            "trigger-schedule" => ChangeScheduleAsync(queue.Schedules.TriggerAsync, "Triggered"),
            "pause-schedule" => ChangeScheduleAsync(queue.Schedules.PauseAsync, "Paused"),
            "resume-schedule" => ChangeScheduleAsync(queue.Schedules.ResumeAsync, "Resumed"),
            "remove-schedule" => ChangeScheduleAsync(queue.Schedules.RemoveAsync, "Removed"),
            _ => throw new BadHttpRequestException("This replica does not know the requested action. Reload the page."),
        };

        async Task<string> ChangeJobsAsync(Func<JobState, string?, long, CancellationToken, ValueTask<int>> change, string verb)
        {
            var number = request.GetQueryNumber("job") ?? throw new BadHttpRequestException("The parameter 'job' must be a job number, or 0 for all jobs.");
            var count = await change(state, group, number, cancellationToken).ConfigureAwait(false);
            return count > 0
                ? FormattableString.Invariant($"{verb} {count:N0} {(count == 1 ? "job" : "jobs")}.")
                : "Nothing was changed, because no such job is in this state any longer.";
        }

        async Task<string> SetPausedAsync(bool isPaused)
        {
            await queue.SetPausedAsync(isPaused, group, cancellationToken).ConfigureAwait(false);
            return $"{(isPaused ? "Paused" : "Resumed")} the {(group is null ? "queue" : "consumer group")}.";
        }

        async Task<string> ChangeScheduleAsync(Func<string, CancellationToken, ValueTask<bool>> change, string verb)
        {
            var name = request.GetQueryText("schedule") ?? throw new BadHttpRequestException("The parameter 'schedule' must name a schedule.");
            var exists = await change(name, cancellationToken).ConfigureAwait(false);
            return exists ? $"{verb} the schedule." : "Nothing was changed, because the schedule no longer exists.";
        }
    }

    [LoggerMessage(9380, LogLevel.Information, "The dashboard user {User} requested an action on a work queue: {Query}")]
    private static partial void ActionRequested(ILogger logger, string user, string? query);
}
