using Mosaik.Monitoring.Protocol.Judging;
using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Cli.Watching;

/// <summary>What is wrong and what has happened, as lines.</summary>
internal static class VerdictText
{
    /// <summary>The sentence with its three lines, then further problems.</summary>
    /// <param name="picture">The network.</param>
    /// <param name="width">Characters per line.</param>
    /// <param name="isShort">Whether further problems have only their sentence.</param>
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

    /// <summary>By the clock of this machine, with the day unless it is today.</summary>
    public static string TimeOf(DateTimeOffset time, DateTimeOffset now) =>
        time.ToLocalTime().ToString(time.ToLocalTime().Date == now.ToLocalTime().Date ? "HH:mm:ss" : "yyyy-MM-dd HH:mm:ss");

    /// <summary>In front of a name: colour never stands alone.</summary>
    public static string MarkOf(Level level) => level switch { Level.Well => "", Level.Impaired => "! ", _ => "!! " };
}
