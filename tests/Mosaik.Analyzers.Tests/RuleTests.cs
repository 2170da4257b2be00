using System.Text.RegularExpressions;

namespace Mosaik.Analyzers.Tests;

/// <summary>In the files of the folder Cases, a line that ends with a rule's id gets that diagnostic, and every other line gets none.</summary>
public sealed partial class RuleTests
{
    private static readonly string Folder = Repository.PathOf("tests", "Mosaik.Analyzers.Tests", "Cases");

    private static readonly string[] Ids = [.. new MosaikAnalyzer().SupportedDiagnostics.Select(static rule => rule.Id)];

    public static TheoryData<string> Cases => [.. Directory.GetFiles(Folder).Select(Path.GetFileName).OfType<string>()];

    [Theory, Slow, MemberData(nameof(Cases))]
    public async Task Exactly_the_marked_lines_are_reported(string file)
    {
        var lines = await File.ReadAllLinesAsync(Path.Combine(Folder, file));
        var expected = lines.SelectMany(static (line, index) => Marker().Matches(line).Select(marker => (Line: index, Id: marker.Value))).ToList();

        var found = await CaseProject.AnalyzeAsync(CaseProject.Create(string.Join('\n', lines)));

        var actual = found.Select(static each => (each.Location.GetLineSpan().StartLinePosition.Line, each.Id)).ToList();
        var differences = expected.Except(actual).Select(each => $"Missing {each.Id}: {lines[each.Line]}")
            .Concat(actual.Except(expected).Select(each => $"Unexpected {each.Id}: {lines[each.Line]}"));
        Assert.True(expected.Order().SequenceEqual(actual.Order()), $"{actual.Count} findings instead of {expected.Count}:\n{string.Join('\n', differences)}");
    }

    [Fact]
    public void Every_rule_has_a_case() => Assert.Equal(Ids, FindIds(string.Concat(Directory.GetFiles(Folder).Select(File.ReadAllText))));

    [Fact]
    public void The_analysis_level_raises_every_rule() =>
        Assert.Equal(Ids, FindIds(File.ReadAllText(Repository.PathOf("src", "Mosaik.Analyzers", "buildTransitive", "level-1.globalconfig"))));

    [Fact]
    public void Every_rule_is_a_suggestion_that_links_to_its_section() => Assert.All(new MosaikAnalyzer().SupportedDiagnostics, static rule =>
    {
        Assert.Equal(Microsoft.CodeAnalysis.DiagnosticSeverity.Info, rule.DefaultSeverity);
        Assert.EndsWith("docs/guides/analyzer.md#" + rule.Id, rule.HelpLinkUri, StringComparison.OrdinalIgnoreCase);
        Assert.Contains("## " + rule.Id, File.ReadLines(Repository.PathOf("docs", "guides", "analyzer.md")));
    });

    [Fact]
    public void The_compiler_of_the_oldest_SDK_can_load_the_analyzer()
    {
        var references = typeof(MosaikAnalyzer).Assembly.GetReferencedAssemblies();
        Assert.Equal(new Version(5, 0, 0, 0), Assert.Single(references, static each => each.Name == "Microsoft.CodeAnalysis").Version);
        Assert.DoesNotContain(references, static each => each.FullName.Contains("Workspaces", StringComparison.Ordinal));
    }

    private static string[] FindIds(string text) =>
        [.. Marker().Matches(text).Select(static match => match.Value).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)];

    [GeneratedRegex(@"MOSAIK\d{3}")]
    private static partial Regex Marker();
}
