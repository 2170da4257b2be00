using Mosaik.Hosting.Settings;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Watching;

/// <summary>Formats health reports and events for the terminal.</summary>
internal static class HealthText
{
    /// <summary>Renders the health summary and the most severe problem with its cause, impact and fix, followed by the other problems.</summary>
    /// <param name="overview">The network.</param>
    /// <param name="width">Characters per line.</param>
    /// <param name="isCompact">Whether to omit the details of the other problems.</param>
    public static IEnumerable<string> RenderLines(NetworkOverview overview, int width, bool isCompact)
    {
        var health = overview.Health;
        var headline = overview.Nodes.Any(static node => node.State != NodeState.Unknown) ? health.Headline : "No node has answered yet.";
        List<(string Label, string Text)> parts = [("", headline)];
        foreach (var (index, problem) in health.Problems.Concat(health.Notices).Index())
        {
            var isHeadline = index == 0 && problem.Level > Level.Healthy;
            if (!isHeadline)
                parts.Add((problem.Level > Level.Healthy ? "Also   " : "Notice ", problem.Summary));
            if (!isHeadline && isCompact)
                continue;
            parts.Add(("Cause  ", problem.Cause + FormatStart(problem, overview.At)));
            parts.Add(("Impact ", problem.Impact));
            parts.Add(("Fix    ", problem.Fix));
        }

        return parts.SelectMany(part => TextWidth.Wrap(part.Label, part.Text, width));
    }

    /// <summary>Returns a sentence about the nodes' versions, or nothing if no node has reported one.</summary>
    public static IEnumerable<string> DescribeVersions(NetworkOverview overview) => OverviewJson.GetVersions(overview) switch
    {
        [] => [],
        [var nodes] => [$"The version of Mosaik is {nodes.Key}."],
        var versions => [$"The versions of Mosaik differ: {string.Join("; ", versions.Select(static nodes => $"{nodes.Key} on {Phrases.FormatList(nodes)}"))}."],
    };

    /// <summary>Returns a sentence for each shared subscription.</summary>
    public static IEnumerable<string> DescribeSharedSubscriptions(NetworkOverview overview) =>
        from stream in overview.Streams
        from shared in stream.SharedSubscriptions
        select $"The members of the shared subscription '{shared.Name}' of '{stream.Name}' are: {shared.DescribeMembers(overview.GetNodeName)}. "
            + (shared.UnfinishedCount == 0 ? "All messages are finished." : $"The oldest unfinished message has waited for {DurationText.Format(shared.OldestAge)}.");

    public static string FormatIndentedName(SchemaObject item) => item.IsIndex ? $"    {item.Index}" : $"  {item.Table}";

    public static string FormatEvent(EventView item, DateTimeOffset now) => $"{FormatTime(item.At, now)}  {GetSeverityMarker(item.Level)}{item.Text}. {item.Reason}".TrimEnd();

    /// <summary>Formats a local time, with the date unless it is today.</summary>
    public static string FormatTime(DateTimeOffset time, DateTimeOffset now) =>
        time.ToLocalTime().ToString(time.ToLocalTime().Date == now.ToLocalTime().Date ? "HH:mm:ss" : "yyyy-MM-dd HH:mm:ss");

    /// <summary>Returns the severity marker ("!" or "!!") that precedes a name, so that health is never indicated by color alone.</summary>
    public static string GetSeverityMarker(Level level) => level switch { Level.Healthy => "", Level.Degraded => "! ", _ => "!! " };

    private static string FormatStart(Problem problem, DateTimeOffset now) => problem switch
    {
        { Since: { } earliest, LatestStart: { } latest } => $" The outage started between {FormatTime(earliest, now)} and {FormatTime(latest, now)}.",
        { Since: { } since } => $" Since {FormatTime(since, now)}.",
        _ => "",
    };
}
