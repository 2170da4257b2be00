using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Mosaik.Analyzers;
using static Mosaik.Architecture.Tests.SnippetCompiler;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Checks that every C# block in README.md and docs/ compiles unchanged against the public API, as in a <c>dotnet new console</c> project.
/// Mosaik's analyzer must report nothing in them.
/// </summary>
[Slow]
public sealed partial class SnippetTests
{
    public static TheoryData<string> Documents
    {
        get
        {
            var root = Repository.Root;
            return [.. Directory.EnumerateFiles(Path.Combine(root, "docs"), "*.md", SearchOption.AllDirectories)
                .Where(file => !File.ReadLines(file).First().StartsWith("# Tutorial:", StringComparison.Ordinal)) // a process test builds and runs the tutorials
                .Append(Path.Combine(root, "README.md"))
                .Select(file => Path.GetRelativePath(root, file)).Order(StringComparer.Ordinal)];
        }
    }

    public static TheoryData<string> Projects =>
    [
        .. Directory.GetDirectories(Repository.PathOf("samples")).Concat(Directory.GetDirectories(Repository.PathOf("src", "Mosaik.Templates", "templates")))
            .Select(static folder => Path.GetRelativePath(Repository.Root, folder)).Order(StringComparer.Ordinal),
    ];

    [Fact]
    public void The_readme_has_snippets() =>
        Assert.NotEmpty(Snippets(Path.Combine(Repository.Root, "README.md")));

    [Theory, MemberData(nameof(Documents))]
    public async Task Snippets_compile(string document)
    {
        foreach (var (line, code) in Snippets(Path.Combine(Repository.Root, document)))
        {
            var errors = await CompileAndAnalyzeAsync(code);
            Assert.True(errors.Length == 0, $"{document}:{line}\n{string.Join('\n', errors)}\n{code}");
        }
    }

    /// <summary>Readers copy these programs, so none of them may lack the protection that the templates have.</summary>
    [Fact]
    public void Every_hosted_example_and_every_sample_sets_the_level_of_the_templates()
    {
        var level = StrictnessSetting().Match(File.ReadAllText(Repository.PathOf("src", "Mosaik.Templates", "templates", "mosaik-node", "Program.cs"))).Groups["level"].Value;
        Assert.NotEmpty(level);
        SourceText.AssertNone(
            from document in SourceText.Files
            where document is "README.md" || (document.StartsWith("docs/", StringComparison.Ordinal) && document.EndsWith(".md", StringComparison.Ordinal))
            where !File.ReadLines(Repository.PathOf(document)).First().StartsWith("# Tutorial:", StringComparison.Ordinal) // the shop has the template's settings
            from snippet in Snippets(Repository.PathOf(document))
            where (snippet.Code.Contains("AddMosaikCluster(", StringComparison.Ordinal) || StrictnessSetting().IsMatch(snippet.Code)) && !SetsLevel(snippet.Code)
            select $"{document}:{snippet.Line}");
        SourceText.AssertNone(
            from file in SourceText.Files
            where file.Split('/') is ["samples", _, _, ..] && Path.GetExtension(file) is ".cs"
            group file by file.Split('/')[1] into sample
            where !sample.Any(file => SetsLevel(File.ReadAllText(Repository.PathOf(file))))
            select sample.Key);

        bool SetsLevel(string text) => StrictnessSetting().Match(text).Groups["level"].Value == level;
    }

    [Fact]
    public async Task An_invalid_snippet_fails_to_compile() => Assert.NotEmpty(await CompileAndAnalyzeAsync("Mosaik.Network.NoSuchMember();"));

    [Fact]
    public async Task The_analyzer_checks_snippets() => Assert.Contains("MOSAIK007", Assert.Single(await CompileAndAnalyzeAsync(
        """(await Mosaik.Network.StartAsync("shop")).Collections.Map<int, int>("stock").SetAsync(1, 2);""")), StringComparison.Ordinal);

    /// <summary>The service template consists of the files of the Shop sample, and of its own tests.</summary>
    [Theory, MemberData(nameof(Projects))]
    public async Task The_analyzer_reports_nothing_in_the_samples_and_templates(string project)
    {
        string[] folders = project.EndsWith("mosaik-service", StringComparison.Ordinal) ? [project, Path.Combine("samples", "Shop")] : [project];
        var files = folders.SelectMany(static folder => Directory.GetFiles(Repository.PathOf(folder), "*.cs", SearchOption.AllDirectories));
        var found = await Create([WebUsings, "global using Xunit;", .. files.Select(File.ReadAllText)]).WithAnalyzers([new MosaikAnalyzer()]).GetAllDiagnosticsAsync();

        // Other errors are due to missing source generators and packages, but an unknown type (CS0246) would hide code from the analyzer.
        SourceText.AssertNone(Describe(found.Where(static each => each.Id == "CS0246" || !each.Id.StartsWith("CS", StringComparison.Ordinal))));
    }

    private static async Task<string[]> CompileAndAnalyzeAsync(string code)
    {
        var analyzed = Generate(Create([code]), out var problems).WithAnalyzers([new MosaikAnalyzer()]);
        return Describe((await analyzed.GetAllDiagnosticsAsync()).Concat(problems));
    }

    // AD0001 is an exception in an analyzer.
    private static string[] Describe(IEnumerable<Diagnostic> diagnostics) =>
        [.. diagnostics.Where(d => d.Severity == DiagnosticSeverity.Error || d.Descriptor.Category == "Mosaik" || d.Id == "AD0001").Select(d => d.ToString())];

    [GeneratedRegex(@"StrictnessLevel( = |""\] \?\?= "")(?<level>\d+)", RegexOptions.ExplicitCapture)]
    private static partial Regex StrictnessSetting();
}
