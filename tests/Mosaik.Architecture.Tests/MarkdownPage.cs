using System.Collections.Concurrent;
using System.Text;
using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>The headings and links of one Markdown file.</summary>
internal sealed partial class MarkdownPage
{
    private static readonly ConcurrentDictionary<string, MarkdownPage> Pages = new(StringComparer.Ordinal);

    private MarkdownPage(string path)
    {
        var used = new Dictionary<string, int>(StringComparer.Ordinal);
        var anchors = new HashSet<string>(StringComparer.Ordinal);
        var links = new List<(int, string)>();
        var isCode = false;
        foreach (var (number, line) in SourceText.Lines(path))
        {
            isCode ^= line.TrimStart().StartsWith("```", StringComparison.Ordinal);
            if (isCode)
                continue;
            if (Heading().Match(line) is { Success: true } heading)
            {
                var anchor = Anchor(heading.Groups[1].Value);
                var times = used[anchor] = used.GetValueOrDefault(anchor) + 1;
                anchors.Add(times == 1 ? anchor : $"{anchor}-{times - 1}");
            }
            anchors.UnionWith(HtmlAnchor().Matches(line).Select(static match => match.Groups[1].Value));
            links.AddRange(Link().Matches(line).Select(match => (number, match.Groups[1].Value)));
        }
        (Anchors, Links) = (anchors, links);
    }

    /// <summary>The page's HTML anchors, and the anchors that GitHub generates for its headings.</summary>
    public IReadOnlySet<string> Anchors { get; }

    /// <summary>The page's link targets, with their line numbers.</summary>
    public IReadOnlyList<(int Line, string Target)> Links { get; }

    /// <summary>Returns the cached page for a path relative to the repository root.</summary>
    public static MarkdownPage Read(string path) => Pages.GetOrAdd(path, static p => new MarkdownPage(p));

    /// <summary>Converts a heading to its anchor: lowercase, without punctuation, and with a hyphen for each space.</summary>
    public static string Anchor(string heading)
    {
        var anchor = new StringBuilder();
        foreach (var rune in Markup().Replace(heading, "$1").Trim().ToLowerInvariant().EnumerateRunes())
        {
            if (Rune.IsLetterOrDigit(rune) || rune.Value is '-' or '_')
                anchor.Append(rune);
            else if (rune.Value == ' ')
                anchor.Append('-');
        }
        return anchor.ToString();
    }

    [GeneratedRegex(@"^#{1,6}\s+(.+?)\s*#*$")]
    private static partial Regex Heading();

    [GeneratedRegex("""<a id="([\w-]+)">""")]
    private static partial Regex HtmlAnchor();

    [GeneratedRegex(@"\]\(([^)\s]+)\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"\[([^\]]*)\]\([^)]*\)")]
    private static partial Regex Markup();
}
