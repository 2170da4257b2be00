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
}
