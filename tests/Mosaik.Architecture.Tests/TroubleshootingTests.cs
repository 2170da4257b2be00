using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks that every symptom in docs/reference/log-events.md has a cause and a fix, and cites only log events that exist.</summary>
public sealed partial class TroubleshootingTests
{
    private const string Page = "docs/reference/log-events.md";

    [Fact]
    public void Every_symptom_has_a_cause_a_fix_and_existing_log_events()
    {
        var events = Declarations().Select(static declaration => declaration.Id).ToHashSet(StringComparer.Ordinal);
        var rows = SourceText.Lines(Page).Where(static line => line.Line.StartsWith("| ", StringComparison.Ordinal)).ToList();
        Assert.True(rows.Count > 40, "the tables are not found");
        SourceText.AssertNone(
            from row in rows
            let cells = row.Line.Trim('|').Split('|', StringSplitOptions.TrimEntries)
            let problem = Problem(cells, events)
            where problem is not null
            select $"{Page}:{row.Number}: {problem}");
    }

    [Fact]
    public void Event_ids_are_unique()
    {
        Assert.True(Declarations().Count() > 200, "the events are not found");
        SourceText.AssertNone(
            from declaration in Declarations()
            group declaration.Place by declaration.Id into places
            where places.Count() > 1
            select $"event {places.Key} is declared at {string.Join(" and ", places)}");
    }

    private static IEnumerable<(string Id, string Place)> Declarations() =>
        from file in SourceText.Files
        where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
        from line in SourceText.Lines(file)
        from match in Event().Matches(line.Line)
        select (match.Groups[1].Value, $"{file}:{line.Number}");

    private static string? Problem(string[] cells, HashSet<string> events)
    {
        if (cells is not [_, { Length: > 0 }, { Length: > 0 }, { Length: > 0 } log])
            return "expected the columns symptom, cause, fix and log";
        return log is "–" or "Log" ? null : log.Split(", ").Where(id => !events.Contains(id)).Select(id => $"no event {id} is written").FirstOrDefault();
    }

    [GeneratedRegex(@"LoggerMessage\((?:EventId = )?(\d+)")]
    private static partial Regex Event();
}
