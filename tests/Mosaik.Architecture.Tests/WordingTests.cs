using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Pages, messages and comments use the field's standard terms (docs/start/glossary.md), so that a search for them finds
/// the answer. Code spans and text in quotation marks are exempt, because they cite API names and values.
/// </summary>
public sealed partial class WordingTests
{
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
        ("datums(?!:)", "messages"), // StreamStats.ToString labels its property Datums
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

    [Fact]
    public void User_facing_pages_use_standard_terms()
    {
        List<string> pages = [.. SourceText.Files.Where(static file => UserFacing().IsMatch(file))];
        Assert.Contains("README.md", pages);
        SourceText.AssertNone(
            from page in pages
            from line in SourceText.Lines(page)
            from problem in Problems(line.Line)
            select $"{page}:{line.Number}: {problem}");
    }

    [Fact]
    public void Messages_and_comments_use_standard_terms()
    {
        List<string> sources = [.. SourceText.Files.Where(static file => ProductSource().IsMatch(file))];
        Assert.Contains("src/Mosaik/Network.cs", sources);
        SourceText.AssertNone(
            from source in sources
            from text in TextsIn(File.ReadAllText(Repository.PathOf(source)))
            from problem in Problems(text.Text)
            select $"{source}:{text.Line}: {problem}");
    }

    [Theory]
    [InlineData("class C { string M() => \"It is made anew.\"; }", 1)]
    [InlineData("class C { string M(int figures) => $\"{figures} writes are under way.\"; }", 1)]
    [InlineData("class C { [LoggerMessage(1, \"{Figures} were taken back\")] void M() { } }", 1)]
    [InlineData("class C { string M() => \"mosaik/figures/1\"; }", 0)]
    [InlineData("class C { void M() => Invariant.Holds(true, \"a call is under way\"); }", 0)]
    [InlineData("/// <summary>Leaves in good\n/// order, with <c>figures</c>.</summary>\npublic class C { }", 1)]
    [InlineData("public enum E {\n/// <summary>A stranger.</summary>\nA }", 1)]
    [InlineData("public class C {\n/// <summary>A stranger.</summary>\ninternal int A; }", 1)]
    [InlineData("internal class C {\n// A stranger.\npublic int A; }", 1)]
    public void Coinages_are_found_in_messages_and_comments(string source, int count) =>
        Assert.Equal(count, TextsIn(source).Sum(static text => Problems(text.Text).Count()));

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

    /// <summary>The messages and comments of a source file. A string without a space is an identifier.</summary>
    private static IEnumerable<(int Line, string Text)> TextsIn(string source)
    {
        var root = CSharpSyntaxTree.ParseText(source).GetRoot();
        var messages =
            from token in root.DescendantTokens(static node => !IsForMaintainers(node))
            where token.Kind() is SyntaxKind.StringLiteralToken or SyntaxKind.InterpolatedStringTextToken
                or SyntaxKind.SingleLineRawStringLiteralToken or SyntaxKind.MultiLineRawStringLiteralToken
            where token.ValueText.Contains(' ', StringComparison.Ordinal)
            select (Location: token.GetLocation(), Text: Placeholder().Replace(token.ValueText, "_"));
        var comments =
            from comment in root.DescendantTrivia().Select(static trivia => trivia.GetStructure()).OfType<DocumentationCommentTriviaSyntax>()
            let parts = comment.DescendantNodes(static node => node is not XmlElementSyntax { StartTag.Name.LocalName.Text: "c" or "code" })
                .OfType<XmlTextSyntax>().Select(static text => string.Concat(text.TextTokens.Select(static token => token.ValueText)))
            select (Location: comment.GetLocation(), Text: string.Join(" _ ", parts));
        var lineComments =
            from trivia in root.DescendantTrivia()
            where trivia.IsKind(SyntaxKind.SingleLineCommentTrivia)
            select (Location: trivia.GetLocation(), Text: trivia.ToString());
        return messages.Concat(comments).Concat(lineComments)
            .Select(static text => (text.Location.GetLineSpan().StartLinePosition.Line + 1, Space().Replace(text.Text, " ")));
    }

    private static bool IsForMaintainers(SyntaxNode node) => node switch
    {
        AttributeSyntax attribute => attribute.Name.ToString().EndsWith("SuppressMessage", StringComparison.Ordinal),
        InvocationExpressionSyntax call => call.Expression is MemberAccessExpressionSyntax { Expression: IdentifierNameSyntax { Identifier.Text: "Invariant" } },
        _ => false,
    };

    [GeneratedRegex(@"^(?:src|samples)/.+\.(?:cs|template)$")]
    private static partial Regex ProductSource();

    [GeneratedRegex(@"\{[^}]*\}")]
    private static partial Regex Placeholder();

    [GeneratedRegex(@"\s+")]
    private static partial Regex Space();

    [GeneratedRegex(@"^(?:[A-Z]+|docs/.+|(?:bench|tests|tests/Mosaik\.Simulation|(?:src|samples)/[^/]+)/README)\.md$")]
    private static partial Regex UserFacing();

    [GeneratedRegex("""`[^`]*`|"[^"]*"|\]\([^)]*\)|<a id[^>]*>|docs/\S+""")]
    private static partial Regex Exempt();
}
