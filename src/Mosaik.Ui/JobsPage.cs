using System.Globalization;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Monitoring.Protocol.Presentation;

namespace Mosaik.Ui;

/// <summary>Renders the jobs page for one work queue. The page contains no scripts, and all text from jobs is HTML-encoded.</summary>
internal sealed class JobsPage(JobDriver queue)
{
    private const int MaxRows = 100, MaxValueLength = 500;

    public static string AddressOf(string queue) => $"?queue={Uri.EscapeDataString(queue)}";

    public string Render(IEnumerable<string> names)
    {
        var statistics = queue.GetStatistics();
        var (running, dead) = queue.Read(static table => (JobReports.Running(table, MaxRows), JobReports.Dead(table, null, MaxRows)));
        var links = names.Select(name => $"<a href=\"{AddressOf(name)}\"{(name == queue.Name ? " aria-current=\"page\"" : "")}>{Encode(name)}</a>");
        var warning = queue.Group.IsOnline ? "" : $" This replica is offline, so the page may be stale. {Encode(queue.Group.MissingVoters)}";
        string[] columns = ["Job", "Group", "Id", "Key", "Value", "Attempt"];
        return string.Create(CultureInfo.InvariantCulture, $"""
            <!doctype html>
            <html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
            <title>Mosaik jobs</title><link rel="icon" href="data:,"><style>{DataPage.Style}</style></head>
            <body><header><nav aria-label="Work queues">{string.Concat(links)}</nav><h1>{Encode(queue.Name)}</h1>
            <p>{statistics.Bytes:N0} of {statistics.MaxBytes:N0} bytes are used. Each list shows up to {MaxRows} jobs.{warning}</p></header><main>
            <h2>Consumer groups</h2>{Table(JobColumns.Titles, statistics.ConsumerGroups.Select(static group => JobColumns.CellsOf(group).Select(Encode)))}
            <h2>Running jobs</h2>{Table([.. columns, "Since (UTC)", "Node"], running.Select(row => CellsOf(row, 1).Append(Encode(row.Node))))}
            <h2>Dead letters</h2><form method="post">{Table([.. columns, "Failed (UTC)", "Error", "Actions"], dead.Select(DeadCellsOf))}
            <p>{(dead.Length > 1 ? Button("Requeue all", "requeue", "", 0) : "")}</p></form></main></body></html>
            """);
    }

    private static string Encode(string? text) => DataPage.Html.Encode(text ?? "");

    private static string Table(IEnumerable<string> titles, IEnumerable<IEnumerable<string>> rows) =>
        string.Concat(rows.Select(static cells => $"<tr><td>{string.Join("</td><td>", cells)}</td></tr>")) is { Length: > 0 } body
            ? $"<table><tr><th>{string.Join("</th><th>", titles)}</th></tr>{body}</table>"
            : "<p>None.</p>";

    private IEnumerable<string> CellsOf(JobRow row, int currentAttempts)
    {
        var value = queue.PayloadForm.ToJson(row.Payload.ToArray()) ?? $"base64:{Convert.ToBase64String(row.Payload)}";
        string?[] cells =
        [
            row.Job.Number.ToString(CultureInfo.InvariantCulture), row.Group, row.Id, row.Key,
            value.Length > MaxValueLength ? JobText.Shorten(value, MaxValueLength) + "…" : value,
            (row.Job.CountAttempts() + currentAttempts).ToString(CultureInfo.InvariantCulture), row.Since.ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture),
        ];
        return cells.Select(Encode);
    }

    private IEnumerable<string> DeadCellsOf(JobRow row)
    {
        var lines = Array.ConvertAll(row.Error.Split('\n'), Encode);
        return CellsOf(row, 0)
            .Append(lines.Length == 1 ? lines[0] : $"<details><summary>{lines[0]}</summary>{string.Join("<br>", lines[1..])}</details>")
            .Append($"{Button("Requeue", "requeue", row.Group, row.Job.Number)} {Button("Remove", "remove", row.Group, row.Job.Number)}");
    }

    private string Button(string text, string action, string group, long number) => FormattableString.Invariant(
        $"<button formaction=\"{AddressOf(queue.Name)}&amp;action={action}&amp;group={Uri.EscapeDataString(group)}&amp;job={number}\">{text}</button>");
}
