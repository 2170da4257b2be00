using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// User-facing pages use the field's standard terms (docs/glossary.md), so that a search for them finds the answer. Code spans and text in
/// quotation marks are exempt, because they cite API names and messages of the product.
/// </summary>
public sealed partial class WordingTests
{
    private const string PendingList = "tests/Mosaik.Architecture.Tests/pages-to-rewrite.txt";

    private static readonly (string Pattern, string Instead)[] Coinages =
    [
        ("in good order", "gracefully"),
        ("taken back|takes? back", "rolled back, revoked"),
        ("divided network|network (?:is|was) divided", "network partition"),
        ("(?:lost|loses?|keeps?) (?:its|their) memory", "restarted without its state, retains its state"),
        ("anew", "again, recreated"),
        ("under way", "in flight, pending"),
        ("goes on|go on", "continues"),
        ("gives? way", "loses, is discarded"),
        ("makes? room", "is evicted, frees space"),
        ("sets the pace|holds? up(?! to)", "backpressure, blocks"),
        ("first contact", "seed node, joining"),
        ("let in|lets in", "admit, authorize"),
        ("strangers?", "unauthorized node"),
        ("newcomers?", "joining node"),
        ("goodbyes?|farewells?", "leave notification, graceful shutdown"),
        ("makers?", "value factory"),
        ("datums", "messages"),
        ("figures", "status report, results"),
        ("cures?|mends?", "fix"),
        ("leaderless", "brokerless: groups have leaders"),
        ("the own|of one's own", "its own, the local, custom"),
        ("so many|some ten", "this many, about 10"),
        ("again and again", "repeatedly"),
        ("for good|for ever", "permanently, indefinitely"),
        ("as a rule", "usually"),
        ("in force", "in effect"),
        ("processor time", "CPU time"),
        ("whole numbers?", "integer"),
        ("table of members", "membership table"),
        ("time-outs?", "timeout"),
    ];

    private static readonly (Regex Pattern, string Instead)[] Rules =
        [.. Coinages.Select(static rule => (new Regex($@"\b(?:{rule.Pattern})\b", RegexOptions.IgnoreCase, TimeSpan.FromMinutes(1)), rule.Instead))];

    private static IEnumerable<string> Pending =>
        SourceText.Lines(PendingList).Select(static line => line.Line).Where(static line => line.Length > 0 && line[0] != '#');

    [Fact]
    public void User_facing_pages_use_standard_terms()
    {
        List<string> pages = [.. SourceText.Files.Where(static file => UserFacing().IsMatch(file)).Except(Pending, StringComparer.Ordinal)];
        Assert.Contains("README.md", pages);
        SourceText.AssertNone(
            from page in pages
            from line in SourceText.Lines(page)
            from problem in Problems(line.Line)
            select $"{page}:{line.Number}: {problem}");
    }

    [Fact]
    public void Pages_listed_as_not_rewritten_exist() => SourceText.AssertNone(Pending.Except(SourceText.Files, StringComparer.Ordinal));

    [Theory]
    [InlineData("The node leaves in good order.", 1)]
    [InlineData("Writes under way can be Taken Back.", 2)]
    [InlineData("The log says \"committed entries were taken back\".", 0)]
    [InlineData("Read `figures` in [the protocol](protocol/figures.md) to secure it.", 0)]
    public void Coinages_are_found_in_prose_only(string line, int count) => Assert.Equal(count, Problems(line).Count());

    private static IEnumerable<string> Problems(string line)
    {
        var prose = Exempt().Replace(line, "_ _");
        return from rule in Rules
               from Match match in rule.Pattern.Matches(prose)
               select $"\"{match.Value}\": write {rule.Instead}";
    }

    [GeneratedRegex(@"^(?:[A-Z]+|docs/.+|(?:bench|tests|(?:src|samples)/[^/]+)/README)\.md$")]
    private static partial Regex UserFacing();

    [GeneratedRegex("""`[^`]*`|"[^"]*"|\]\([^)]*\)|<a id[^>]*>""")]
    private static partial Regex Exempt();
}
