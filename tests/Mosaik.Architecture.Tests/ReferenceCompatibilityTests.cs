namespace Mosaik.Architecture.Tests;

/// <summary>Checks that docs/reference/options.md lists every option with its default, and every exception.</summary>
public sealed class ReferenceCompatibilityTests
{
    private static readonly string Page = Repository.PathOf("docs", "reference", "options.md");

    /// <summary><c>MOSAIK_RECORD_API=1</c> regenerates the page. Descriptions are not compared, so they may be outdated until then.</summary>
    [Fact]
    public void The_reference_page_matches_the_code()
    {
        var lines = ReferencePage.Lines().ToList();
        Assert.True(lines.Count > 100, "the options are not found");
        if (Environment.GetEnvironmentVariable("MOSAIK_RECORD_API") == "1")
            File.WriteAllText(Page, string.Join('\n', lines) + "\n");
        SourceText.AssertNone(Facts(lines).Except(Facts(File.ReadLines(Page))).Select(static fact => $"missing in docs/reference/options.md: {fact}"));
        SourceText.AssertNone(Facts(File.ReadLines(Page)).Except(Facts(lines)).Select(static fact => $"not in the code: {fact}"));
    }

    /// <summary>Returns the headings, and the table rows without their description column.</summary>
    private static IEnumerable<string> Facts(IEnumerable<string> lines)
    {
        var heading = "";
        foreach (var line in lines)
        {
            if (line.StartsWith("## ", StringComparison.Ordinal))
                yield return heading = line;
            else if (line.StartsWith("| `", StringComparison.Ordinal))
                yield return $"{heading}: {string.Join(" | ", line.Split(" | ")[..^1])}";
        }
    }
}
