using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks that comments and documentation cite only public standards, or pages and headings that exist in this repository.</summary>
public sealed partial class CitationTests
{
    [Fact]
    public void Cited_pages_and_headings_exist()
    {
        var broken =
            from file in SourceText.Files
            from line in SourceText.Lines(file)
            from Match citation in Page().Matches(line.Line)
            let problem = Problem(citation.Groups[1].Value, citation.Groups[2].Value)
            where problem is not null
            select $"{file}:{line.Number}: {problem}";
        SourceText.AssertNone(broken);
    }

    [Fact]
    public void Links_between_pages_resolve()
    {
        var broken =
            from file in SourceText.Files
            where file.EndsWith(".md", StringComparison.Ordinal)
            from link in MarkdownPage.Read(file).Links
            where !link.Target.Contains("://", StringComparison.Ordinal)
            let parts = link.Target.Split('#', 2)
            let target = parts[0].Length == 0 ? file : Resolve(file, parts[0])
            let problem = Problem(target, parts.ElementAtOrDefault(1) ?? "")
            where problem is not null
            select $"{file}:{link.Line}: {problem}";
        SourceText.AssertNone(broken);
    }

    /// <summary><c>eng/docs/site</c> generates the site's table of contents from these index pages.</summary>
    [Fact]
    public void Every_page_of_the_manual_is_in_an_index()
    {
        var pages = SourceText.Files.Where(static file => file.StartsWith("docs/", StringComparison.Ordinal) && file.EndsWith(".md", StringComparison.Ordinal)).ToList();
        var listed =
            from index in pages
            where index.EndsWith("/README.md", StringComparison.Ordinal)
            from link in MarkdownPage.Read(index).Links
            let page = Resolve(index, link.Target)
            where page.StartsWith(index[..^"README.md".Length], StringComparison.Ordinal)
            select page;
        SourceText.AssertNone(
            from page in pages.Except([.. listed, "docs/README.md"], StringComparer.Ordinal)
            select $"{page}: link to it from a table in docs/README.md, or from the README.md of its directory");
    }

    [Fact]
    public void Only_standards_and_repository_pages_are_cited()
    {
        var found =
            from file in SourceText.Files
            let text = SourceText.Lines(file).ToList()
            let standard = text.Find(static line => Standard().IsMatch(line.Line)).Number // 0 if the file names no standard
            from line in text
            where DisallowedCitation().IsMatch(line.Line)
                || (line.Line.Contains('\u00a7', StringComparison.Ordinal) && (standard == 0 || line.Number < standard))
            select $"{file}:{line.Number}: {line.Line.Trim()}";
        SourceText.AssertNone(found);
    }

    [Theory]
    [InlineData("Elections", "elections")]
    [InlineData("What `Join` does, and when", "what-join-does-and-when")]
    [InlineData("Limits & [timers](x.md)", "limits--timers")]
    [InlineData("Close codes (0–99)", "close-codes-099")]
    public void Anchors_match_those_of_GitHub(string heading, string anchor) => Assert.Equal(anchor, MarkdownPage.Anchor(heading));

    [Theory]
    [InlineData("spec/", "groups.md"), InlineData("(groups.md", " \u00a74.6)"), InlineData("(groups.md", " 4.6)"), InlineData("the design", " \u00a71")]
    public void A_disallowed_citation_is_detected(string start, string end) => Assert.Matches(DisallowedCitation(), start + end);

    private static string Resolve(string file, string target) =>
        Path.GetRelativePath(Repository.Root, Path.GetFullPath(Path.Combine(Repository.Root, Path.GetDirectoryName(file)!, target))) // a file has a folder
            .Replace('\\', '/');

    private static string? Problem(string page, string anchor)
    {
        var path = Path.Combine(Repository.Root, page);
        if (!File.Exists(path))
            return Directory.Exists(path) ? null : $"there is no {page}";
        return anchor.Length == 0 || MarkdownPage.Read(page).Anchors.Contains(anchor) ? null : $"{page} has no heading #{anchor}";
    }

    [GeneratedRegex(@"(?<![\w/.])(docs/[\w/.-]+\.md)(?:#([\w-]+))?")]
    private static partial Regex Page();

    [GeneratedRegex("(?<![\\w/])spec/\\w|\\.md\\s*(?:\u00a7|section\\b|\\d)|\\bdesign \u00a7")]
    private static partial Regex DisallowedCitation();

    [GeneratedRegex(@"\b(?:RFC|FIPS) \d+")]
    private static partial Regex Standard();
}
