using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using Mosaik.Cli.Watching;
using Mosaik.Codecs.Json;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol.Schedules;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Quic;

namespace Mosaik.Cli.Jobs;

/// <summary>Formats the output of <c>mosaik jobs</c> as text or as JSON lines. An empty list yields no lines, not even a table header.</summary>
internal static class JobsText
{
    public static List<string> FormatQueues(NetworkOverview overview, bool isJson)
    {
        // One row per consumer group, or one empty row for a queue that has none. Raft groups that are not queues are skipped.
        var rows = (from view in overview.Groups.OrderBy(static view => view.Name, StringComparer.Ordinal)
                    from consumers in view.Queue?.ConsumerGroups.DefaultIfEmpty(new ConsumerGroupStatistics()) ?? []
                    select (view.Name, view.Queue, Group: consumers)).ToList();
        if (isJson || rows.Count == 0)
        {
            return rows.ConvertAll(static row => JsonLine.Format(
                ("queue", row.Name), ("group", row.Group.Name), ("workers", row.Group.Workers), ("waiting", row.Group.Waiting),
                ("delayed", row.Group.Delayed), ("running", row.Group.Running), ("dead", row.Group.DeadLetters),
                ("completed", row.Group.Completed), ("oldestSeconds", row.Group.OldestAge.TotalSeconds),
                ("enqueuedPerSecond", row.Group.EnqueuedPerSecond), ("completedPerSecond", row.Group.CompletedPerSecond),
                ("failedPerSecond", row.Group.FailedPerSecond), ("queueBytes", row.Queue?.Bytes), ("maxBytes", row.Queue?.MaxBytes)));
        }

        var table = CreateTable("QUEUE", "GROUP", "WORKERS", "WAITING", "DELAYED", "RUNNING", "DEAD", "IN/S", "DONE/S", "FAILED/S", "OLDEST");
        foreach (var (name, _, group) in rows)
            table.Add([name, .. FormatCells(group)]);
        return [.. table.RenderLines(width: int.MaxValue, maxRows: int.MaxValue)];
    }

    public static string FormatState(JobState state) => state == JobState.DeadLetter ? "dead" : JsonNamingPolicy.CamelCase.ConvertName(state.ToString());

    public static IEnumerable<string> FormatJob(JobStatus job, JsonTranscoder codec, bool isJson)
    {
        // Only delayed, waiting, running and dead jobs have a payload.
        var hasPayload = job.State <= JobState.DeadLetter;
        var timeText = OverviewJson.FormatTime(job.Time);
        var value = hasPayload ? codec.ToJson(job.Payload.ToArray()) : null;
        var base64 = hasPayload && value is null ? Convert.ToBase64String(job.Payload) : null; // for a payload that cannot be decoded
        var type = codec.ReadTypeName(job.Payload);
        var headerNodes = job.Headers.Select(static header => KeyValuePair.Create(header.Key, (JsonNode?)header.Value));
        var headers = job.Headers.Count == 0 ? null : new JsonObject(headerNodes).ToJsonString();
        if (isJson)
        {
            var error = job.State == JobState.DeadLetter ? job.LastError ?? "" : job.LastError;
            var line = JsonLine.Format(
                ("job", job.Number), ("group", job.ConsumerGroup), ("state", FormatState(job.State)), ("id", job.Id), ("key", job.Key),
                ("attempt", (long)job.Attempts), ("since", timeText), ("node", job.Node), ("error", error), ("valueBase64", base64),
                ("type", type), ("retry", job.IsRetry ? true : null));
            // The headers and the value are already JSON, so insert them before the closing brace.
            return [JsonText.EscapeForTerminal(line[..^1] + PrefixIfPresent(",\"headers\":", headers) + PrefixIfPresent(",\"value\":", value) + "}")];
        }

        var stateText = job.State switch
        {
            JobState.DeadLetter => "failed at",
            JobState.Running => $"on {job.Node} since",
            JobState.Delayed => job.IsRetry ? "retry delayed until" : "delayed until",
            JobState.Waiting => "waiting since",
            _ => $"{FormatState(job.State)} at",
        };
        var groupText = PrefixIfPresent("  group ", job.ConsumerGroup);
        var heading = string.Create(CultureInfo.InvariantCulture, $"job {job.Number}{groupText}  attempt {job.Attempts}  {stateText} {timeText}")
            + PrefixIfPresent("  id ", job.Id) + PrefixIfPresent("  key ", job.Key) + PrefixIfPresent("  type ", type);
        var errorLines = job.LastError?.Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries) ?? [];
        string?[] details = [value, PrefixIfPresent("base64:", base64), PrefixIfPresent("headers ", headers), .. errorLines];
        return details.OfType<string>().Select(static line => $"  {line}").Prepend(heading).Select(static line => UntrustedText.SanitizeLine(line));
    }

    public static List<string> FormatSchedules(List<JobSchedule> schedules, bool isJson)
    {
        if (isJson || schedules.Count == 0)
        {
            return schedules.ConvertAll(static item => JsonLine.Format(
                ("name", item.Name), ("cron", item.Cron), ("timeZone", item.TimeZone), ("declared", item.IsDeclared), ("paused", item.IsPaused),
                ("missed", item.Missed.ToString()), ("overlap", item.Overlap.ToString()),
                ("lastRun", OverviewJson.FormatTime(item.LastRun)), ("nextRun", OverviewJson.FormatTime(item.NextRun))));
        }

        var table = CreateTable("NAME", "CRON", "ZONE", "KIND", "LAST RUN", "NEXT RUN");
        foreach (var item in schedules)
        {
            var nextRun = item.IsPaused ? "paused" : OverviewJson.FormatTime(item.NextRun) ?? (CronSchedule.IsManual(item.Cron) ? "when triggered" : "unknown");
            var kind = item.IsDeclared ? "declared" : "stored"; // a declared schedule is defined in application code
            string[] cells = [item.Name, item.Cron, item.TimeZone, kind, OverviewJson.FormatTime(item.LastRun) ?? "-", nextRun];
            table.Add([.. cells.Select(static cell => UntrustedText.SanitizeLine(cell))]);
        }

        return [.. table.RenderLines(width: int.MaxValue, maxRows: int.MaxValue)];
    }

    private static TextTable CreateTable(params string[] titles) => new([.. titles.Select(static title => (title, 0))]); // 0: never hide the column

    private static string? PrefixIfPresent(string prefix, string? text) => text is null ? null : prefix + text;

    private static string[] FormatCells(ConsumerGroupStatistics group)
    {
        double[] counts = [group.Workers, group.Waiting, group.Delayed, group.Running, group.DeadLetters];
        double[] numbers = [.. counts, group.EnqueuedPerSecond, group.CompletedPerSecond, group.FailedPerSecond];
        return
        [
            group.Name.Length > 0 ? group.Name : "-",
            .. numbers.Select(static number => number.ToString(number < 100 ? "0.##" : "0", CultureInfo.InvariantCulture)),
            group.Waiting > 0 ? TimeSpan.FromSeconds((long)group.OldestAge.TotalSeconds).ToString("c", CultureInfo.InvariantCulture) : "-",
        ];
    }
}
