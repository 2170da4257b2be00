namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Checks that the reference pages match their sources, and that the handwritten part of the manual stays short.</summary>
public sealed class ReferenceCompatibilityTests
{
    private const string Marker = "<!-- The rest of this page is generated. See CONTRIBUTING.md. -->";
    private const int WordBudget = 52_000;

    private static readonly Dictionary<string, Func<IEnumerable<string>>> Generators = new(StringComparer.Ordinal)
    {
        ["api"] = ApiPage.Generate,
        ["cli"] = CliPage.Generate,
        ["collections"] = CollectionsPage.Generate,
        ["configuration"] = ConfigurationPage.Generate,
        ["log-events"] = LogEventsPage.Generate,
        ["metrics"] = MetricsPage.Generate,
        ["options"] = OptionsPage.Generate,
    };

    public static TheoryData<string> Pages => [.. Generators.Keys];

    [Theory, MemberData(nameof(Pages))]
    public void The_page_matches_its_source(string name)
    {
        var path = Repository.PathOf("docs", "reference", name + ".md");
        var generated = string.Join('\n', Generators[name]()).Split('\n');
        Assert.True(generated.Length > 40, "The generator did not find its source.");
        string[] expected = [.. ReadHandwrittenLines(path), Marker, .. generated];
        if (Environment.GetEnvironmentVariable("MOSAIK_RECORD_API") == "1")
            File.WriteAllText(path, string.Join('\n', expected) + "\n");
        var actual = File.ReadAllLines(path);
        Assert.True(
            expected.SequenceEqual(actual),
            $"{path} is stale. Run this test with MOSAIK_RECORD_API=1.\n{string.Join('\n', expected.Except(actual).Concat(actual.Except(expected)).Take(10))}");
    }

    /// <summary>Counts as <c>wc -w</c> does, including code. The benchmark page is exempt, because a script generates its results.</summary>
    [Fact]
    public void The_manual_fits_its_word_budget()
    {
        var words =
            from file in SourceText.Files
            where file.EndsWith(".md", StringComparison.Ordinal)
            where file.Split('/') is ["docs", not ("protocol" or "internals"), ..] and not [.., "benchmarks.md"]
            from line in ReadHandwrittenLines(Repository.PathOf(file))
            select line.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries).Length;
        Assert.InRange(words.Sum(), WordBudget / 2, WordBudget);
    }

    private static IEnumerable<string> ReadHandwrittenLines(string path) => File.ReadLines(path).TakeWhile(static line => line != Marker);
}
