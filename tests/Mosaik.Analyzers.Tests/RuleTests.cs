using System.Globalization;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;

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

    [Fact, Slow]
    public async Task A_method_that_another_assembly_adds_to_a_database_is_not_a_direct_read()
    {
        var library = await CaseProject.CompileAsync("""
            public class Shop(DatabaseSchema schema) : Database(schema)
            {
                public Table<int, int> Prices { get; } = schema.Table<int, int>("prices");
                public int GetPrice(IDatabaseReader reader) => reader.GetRequired(Prices, 1);
            }
            """);
        var document = CaseProject.Create("class C { async Task M(Shop shop) => await shop.TransactAsync(t => shop.GetPrice(t) + shop.Prices.Sum(row => row.Value)); }");

        var found = await CaseProject.AnalyzeAsync(document.Project.AddMetadataReference(library).Documents.Single(each => each.Id == document.Id));

        Assert.StartsWith("A direct read of 'shop.Prices'", Assert.Single(found).GetMessage(CultureInfo.InvariantCulture), StringComparison.Ordinal);
    }

    [Fact]
    public void Every_rule_has_a_case() => Assert.Equal(Ids, FindIds(string.Concat(Directory.GetFiles(Folder).Select(File.ReadAllText))));

    [Fact]
    public void Every_rule_has_its_severity_and_links_to_its_section() => Assert.All(new MosaikAnalyzer().SupportedDiagnostics, static rule =>
    {
        Assert.Equal(rule.Id == "MOSAIK016" ? DiagnosticSeverity.Error : DiagnosticSeverity.Warning, rule.DefaultSeverity);
        Assert.EndsWith("docs/guides/analyzer.md#" + rule.Id, rule.HelpLinkUri, StringComparison.OrdinalIgnoreCase);
        Assert.Contains("## " + rule.Id, File.ReadLines(Repository.PathOf("docs", "guides", "analyzer.md")));
    });

    [Fact]
    public void The_compiler_of_the_oldest_SDK_can_load_the_analyzer()
    {
        var references = typeof(MosaikAnalyzer).Assembly.GetReferencedAssemblies();
        Assert.Equal(new Version(5, 12, 0, 0), Assert.Single(references, static each => each.Name == "Microsoft.CodeAnalysis").Version);
        Assert.DoesNotContain(references, static each => each.FullName.Contains("Workspaces", StringComparison.Ordinal));
    }

    private static string[] FindIds(string text) =>
        [.. Marker().Matches(text).Select(static match => match.Value).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal)];

    [GeneratedRegex(@"MOSAIK\d{3}")]
    private static partial Regex Marker();
}
