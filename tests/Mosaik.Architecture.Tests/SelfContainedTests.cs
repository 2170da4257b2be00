using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks that the repository is self-contained: no file refers to a directory outside the checkout.</summary>
public sealed partial class SelfContainedTests
{
    [Fact]
    public void Nothing_reads_from_beside_the_checkout()
    {
        var found =
            from file in SourceText.Files
            from line in SourceText.Lines(file)
            where Beside().IsMatch(line.Line)
            select $"{file}:{line.Number}: {line.Line.Trim()}";
        SourceText.AssertNone(found);
    }

    [Theory]
    [InlineData("cat ../sha", "red/x.json"), InlineData("Path.Combine(root, \"..\", \"sha", "red\", name)")]
    [InlineData("/work/", "main")]
    public void Such_a_path_is_found(string start, string end) => Assert.Matches(Beside(), start + end);

    [GeneratedRegex("""\.\.[/\\"][/\\", ]*shared\b|(?<![\w.])/work/\w""")]
    private static partial Regex Beside();
}
