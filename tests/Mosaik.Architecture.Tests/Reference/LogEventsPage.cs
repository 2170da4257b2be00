using System.Globalization;
using System.Reflection;
using Microsoft.Extensions.Logging;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates docs/reference/log-events.md from the logging methods and the table of fixes. Fails if two events share an id.</summary>
internal static class LogEventsPage
{
    private const string FixesFile = "eng/docs/log-fixes.md";
    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Static | BindingFlags.Instance | BindingFlags.DeclaredOnly;

    public static IEnumerable<string> Generate()
    {
        var events = ApiPage.Assemblies.SelectMany(static assembly => assembly.GetTypes()).SelectMany(static type => type.GetMethods(Declared))
            .SelectMany(static method => method.GetCustomAttributes<LoggerMessageAttribute>()).OrderBy(static e => e.EventId).ToList();
        var fixes = ReadFixes().ToLookup(static fix => fix.Id, static fix => fix.Text);
        SourceText.AssertNone(events.CountBy(static e => e.EventId).Where(static id => id.Value > 1).Select(static id => $"Event {id.Key} is declared twice."));
        SourceText.AssertNone(fixes.Select(static fix => fix.Key).Except(events.Select(static e => e.EventId)).Select(static id => $"{FixesFile}: there is no event {id}."));

        yield return Markdown.FormatHeader("Id", "Level", "Message", "Symptom, cause and fix");
        foreach (var entry in events)
        {
            var level = entry.Level == LogLevel.None ? "Varies" : entry.Level.ToString();
            var message = Markdown.Escape(entry.Message).Replace("{", "`{", StringComparison.Ordinal).Replace("}", "}`", StringComparison.Ordinal);
            yield return $"| {entry.EventId} | {level} | {message.Replace("``", "", StringComparison.Ordinal)} | {string.Join("<br>", fixes[entry.EventId])} |";
        }
    }

    private static IEnumerable<(int Id, string Text)> ReadFixes()
    {
        foreach (var (number, line) in SourceText.Lines(FixesFile).Where(static row => row.Line.StartsWith("| ", StringComparison.Ordinal)))
        {
            var cells = line.Replace("](../../docs/", "](../", StringComparison.Ordinal).Split('|', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
            Assert.True(cells.Length == 4, $"{FixesFile}:{number}: a row needs a symptom, a cause, a fix and event ids.");
            foreach (var id in cells[3].Split(", ").Except(["Log"]))
                yield return (int.Parse(id, CultureInfo.InvariantCulture), $"{cells[0]}. **Cause:** {cells[1]}. **Fix:** {cells[2]}.");
        }
    }
}
