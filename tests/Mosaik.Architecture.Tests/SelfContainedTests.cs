using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks that the repository is self-contained: no file refers to a directory outside the checkout.</summary>
public sealed partial class SelfContainedTests
{
    [Fact]
    public void No_file_refers_to_a_path_outside_the_checkout()
    {
        var found =
            from file in SourceText.Files
            from line in SourceText.Lines(file)
            where ExternalPath().IsMatch(line.Line)
            select $"{file}:{line.Number}: {line.Line.Trim()}";
        SourceText.AssertNone(found);
    }

    [Theory]
    [InlineData("cat ../sha", "red/x.json"), InlineData("Path.Combine(root, \"..\", \"sha", "red\", name)")]
    [InlineData("/work/", "main")]
    public void An_external_path_is_detected(string start, string end) => Assert.Matches(ExternalPath(), start + end);

    [GeneratedRegex("""\.\.[/\\"][/\\", ]*shared\b|(?<![\w.])/work/\w""")]
    private static partial Regex ExternalPath();
}
