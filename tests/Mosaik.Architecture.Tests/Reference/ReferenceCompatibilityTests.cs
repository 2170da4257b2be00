namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Checks that the reference pages match their sources.</summary>
public sealed class ReferenceCompatibilityTests
{
    private const string Marker = "<!-- The rest of this page is generated. See CONTRIBUTING.md. -->";

    private static readonly Dictionary<string, Func<IEnumerable<string>>> Generators = new(StringComparer.Ordinal)
    {
        ["api"] = ApiPage.Generate,
        ["cli"] = CliPage.Generate,
        ["collections"] = CollectionsPage.Generate,
        ["configuration"] = ConfigurationPage.Generate,
        ["extension-points"] = OptionsPage.GenerateExtensionPoints,
        ["findings"] = FindingsPage.Generate,
        ["log-events"] = LogEventsPage.Generate,
        ["metrics"] = MetricsPage.Generate,
        ["options"] = OptionsPage.Generate,
        ["tuning"] = OptionsPage.GenerateTuning,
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

    private static IEnumerable<string> ReadHandwrittenLines(string path) => File.ReadLines(path).TakeWhile(static line => line != Marker);
}
