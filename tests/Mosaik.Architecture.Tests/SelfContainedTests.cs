using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>Checks that the repository works wherever it is cloned: no file refers to the place of the checkout, or to a directory beside it.</summary>
public sealed partial class SelfContainedTests
{
    [Fact]
    public void No_file_refers_to_a_path_outside_the_checkout() => SourceText.AssertNone(
        from file in SourceText.Files
        from line in SourceText.Lines(file)
        where IsExternal(file, line.Line)
        select $"{file}:{line.Number}: {line.Line.Trim()}");

    [Theory]
    [InlineData("eng/run", "cat {0}/data/x.json", true), InlineData("eng/run", "cat tests/x.json", false)]
    [InlineData("tests/A/A.csproj", "{0}/{0}/{0}/other/B.csproj", true), InlineData("tests/A/A.csproj", "{0}/{0}/src/B.csproj", false)]
    [InlineData("tests/A/A.cs", "Repository.PathOf(\"{0}\", \"data\")", true)]
    [InlineData("README.md", "cd /{1}/ann/mosaik", true), InlineData("README.md", "cd ~/mosaik", false)]
    public void An_external_path_is_detected(string file, string line, bool isExternal) =>
        Assert.Equal(isExternal, IsExternal(file, string.Format(null, line, "..", "Users")));

    // The tutorials create their projects beside the checkout, so a page may name the parent of the root.
    private static bool IsExternal(string file, string line) => PersonalPath().IsMatch(line) || ParentOfRoot().IsMatch(line)
        || (!file.EndsWith(".md", StringComparison.Ordinal) && ParentSteps().Matches(line).Any(steps => steps.Length / "../".Length > GetDepth(file)));

    // Scripts work in the root of the checkout.
    private static int GetDepth(string file) => Path.GetExtension(file) is "" or ".sh" ? 0 : file.Count('/');

    [GeneratedRegex(@"(?<![\w.~$/-])(/(home|Users)/\w+|/root|[A-Z]:\\Users\\\w+)[/\\]\w")]
    private static partial Regex PersonalPath();

    [GeneratedRegex("""(Repository\.PathOf\(|Repository\.Root, )"\.\.["/]""")]
    private static partial Regex ParentOfRoot();

    [GeneratedRegex(@"(?<![\w./)}])(\.\./)+(?=\w[\w.-]*/)")]
    private static partial Regex ParentSteps();
}
