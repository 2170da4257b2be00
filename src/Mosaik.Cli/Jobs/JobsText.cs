using System.Globalization;
using Mosaik.Cli.Watching;
using Mosaik.Codecs.Json;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Quic;

namespace Mosaik.Cli.Jobs;

/// <summary>Formats the output of <c>mosaik jobs</c>.</summary>
internal static class JobsText
{
    public static List<string> Queues(NetworkOverview overview, bool isJson)
    {
        var rows = (from view in overview.Groups.OrderBy(static view => view.Name, StringComparer.Ordinal)
                    from consumers in view.Queue?.ConsumerGroups.DefaultIfEmpty(new ConsumerGroupStatistics()) ?? []
                    select (view.Name, view.Queue, Group: consumers)).ToList();
        if (isJson || rows.Count == 0)
        {
            return rows.ConvertAll(static row => JsonLine.Of(
                ("queue", row.Name), ("group", row.Group.Name), ("workers", row.Group.Workers), ("waiting", row.Group.Waiting), ("delayed", row.Group.Delayed),
                ("running", row.Group.Running), ("dead", row.Group.DeadLetters), ("completed", row.Group.Completed), ("oldestSeconds", row.Group.OldestAge.TotalSeconds),
                ("enqueuedPerSecond", row.Group.EnqueuedPerSecond), ("completedPerSecond", row.Group.CompletedPerSecond),
                ("failedPerSecond", row.Group.FailedPerSecond), ("queueBytes", row.Queue?.Bytes), ("maxBytes", row.Queue?.MaxBytes)));
        }

        var table = new TextTable([.. JobColumns.Titles.Prepend("Queue").Select(static title => (title.ToUpperInvariant(), 0))]);
        foreach (var (name, _, group) in rows)
            table.Add([name, .. JobColumns.CellsOf(group)]);
        return [.. table.Lines(int.MaxValue, int.MaxValue)];
    }

    public static IEnumerable<string> Job(JobRow row, JsonForm form, bool isDead, bool isJson)
    {
        var (attempt, since, value) = (row.Job.CountAttempts() + (isDead ? 0L : 1), OverviewJson.TextOf(row.Since), form.ToJson(row.Payload.ToArray()));
        var base64 = value is null ? Convert.ToBase64String(row.Payload) : null;
        if (isJson)
        {
            var line = JsonLine.Of(
                ("job", row.Job.Number), ("group", row.Group), ("id", row.Id), ("key", row.Key), ("attempt", attempt), ("since", since),
                ("node", isDead ? null : row.Node), ("error", isDead ? row.Error : null), ("valueBase64", base64));
            return [value is null ? line : $"{line[..^1]},\"value\":{value}}}"];
        }

        var head = string.Create(CultureInfo.InvariantCulture, $"job {row.Job.Number}  group {row.Group}  attempt {attempt}  {(isDead ? "failed at" : $"on {row.Node} since")} {since}");
        string[] lines =
        [
            head + (row.Id is null ? "" : $"  id {row.Id}") + (row.Key is null ? "" : $"  key {row.Key}"),
            $"  {value ?? $"base64:{base64}"}",
            .. row.Error.Split(['\r', '\n'], StringSplitOptions.RemoveEmptyEntries).Select(static line => $"  {line}"),
        ];
        return lines.Select(static line => UntrustedText.SanitizeLine(line));
    }
}
