using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Watching;

/// <summary>Formats health reports and events for the terminal.</summary>
internal static class VerdictText
{
    /// <summary>Renders the headline with its cause, impact and fix, followed by the other problems.</summary>
    /// <param name="picture">The network.</param>
    /// <param name="width">Characters per line.</param>
    /// <param name="isShort">Whether to omit the details of the other problems.</param>
    public static IEnumerable<string> Lines(Picture picture, int width, bool isShort)
    {
        var verdict = picture.Verdict;
        var sentence = picture.Nodes.Any(static node => node.State != NodeState.Unknown) ? verdict.Sentence : "No node has answered yet.";
        List<(string Label, string Text)> parts = [("", sentence)];
        foreach (var (index, problem) in verdict.Problems.Concat(verdict.Notices).Index())
        {
            var isHeadline = index == 0 && problem.Level > Level.Well;
            if (!isHeadline)
                parts.Add((problem.Level > Level.Well ? "Also   " : "Notice ", problem.What));
            if (!isHeadline && isShort)
                continue;
            parts.Add(("Cause  ", problem.Since is { } since ? $"{problem.Why} Since {TimeOf(since, picture.At)}." : problem.Why));
            parts.Add(("Impact ", problem.Means));
            parts.Add(("Fix    ", problem.Cure));
        }

        return parts.SelectMany(part => TextWidth.Wrap(part.Label, part.Text, width));
    }

    public static string Of(EventView item, DateTimeOffset now) => $"{TimeOf(item.At, now)}  {MarkOf(item.Level)}{item.Text}. {item.Why}".TrimEnd();

    /// <summary>Formats a local time, with the date unless it is today.</summary>
    public static string TimeOf(DateTimeOffset time, DateTimeOffset now) =>
        time.ToLocalTime().ToString(time.ToLocalTime().Date == now.ToLocalTime().Date ? "HH:mm:ss" : "yyyy-MM-dd HH:mm:ss");

    /// <summary>Returns a name prefix, so that health is never indicated by color alone.</summary>
    public static string MarkOf(Level level) => level switch { Level.Well => "", Level.Impaired => "! ", _ => "!! " };
}
