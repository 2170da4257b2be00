using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates docs/reference/findings.md from the codes in the source and the table of their descriptions. Fails if the two differ.</summary>
internal static partial class FindingsPage
{
    private const string DescriptionsFile = "eng/docs/findings.md";

    /// <summary>Literals in the files that create findings, which only look like codes.</summary>
    private static readonly string[] OtherLiterals = ["rate-limits"];

    public static IEnumerable<string> Generate()
    {
        var codes = FindCodes().Except(OtherLiterals, StringComparer.Ordinal).Order(StringComparer.Ordinal).ToList();
        var rows = ReadRows().ToLookup(static cells => cells[0].Trim('`'), StringComparer.Ordinal);
        SourceText.AssertNone(codes.Where(code => rows[code].Take(2).Count() != 1).Select(static code => $"{DescriptionsFile}: the finding {code} needs exactly one row."));
        SourceText.AssertNone(rows.Select(static row => row.Key).Except(codes, StringComparer.Ordinal).Select(static code => $"{DescriptionsFile}: there is no finding {code}."));

        yield return Markdown.FormatHeader("Code", "Level", "When it is reported", "What to do");
        foreach (var code in codes)
            yield return Markdown.FormatRow(rows[code].Single());
    }

    /// <summary>A code is a literal where its finding is created, so no type or attribute lists the codes.</summary>
    private static IEnumerable<string> FindCodes() =>
        from file in SourceText.Files
        where file.StartsWith("src/", StringComparison.Ordinal) && file.EndsWith(".cs", StringComparison.Ordinal)
        let source = File.ReadAllText(Repository.PathOf(file))
        where CreatesFindings().IsMatch(source)
        from Match match in CommentOrCode().Matches(source)
        where match.Groups["code"].Success
        select match.Groups["code"].Value + (match.Groups["quota"].Success ? "-quota" : "");

    private static IEnumerable<string[]> ReadRows()
    {
        foreach (var (number, line) in SourceText.Lines(DescriptionsFile).Where(static row => row.Line.StartsWith("| `", StringComparison.Ordinal)))
        {
            var cells = line.Replace("](../../docs/", "](../", StringComparison.Ordinal).Split('|', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
            Assert.True(cells.Length == 4, $"{DescriptionsFile}:{number}: a row needs a code, a level, a condition and a fix.");
            yield return cells;
        }
    }

    [GeneratedRegex(@"\bFindingLevel\.|\bnew Problem\(|\bRunRule\(")]
    private static partial Regex CreatesFindings();

    // A word without a hyphen is a code only in the positions that name one.
    [GeneratedRegex("""
        (?m:^\s*//.*)
        | "(?<code>[a-z]+(?:-[a-z]+)+)"
        | (?:RunRule\(|\bCode\ =\ |(?<quota>FindFullNodes)\()"(?<code>[a-z]+)"
        | "(?<code>[a-z]+)",\s+FindingLevel\.
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex CommentOrCode();
}
