using System.Collections.Immutable;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Diagnostics;
using Mosaik.Analyzers;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Checks that every C# block in README.md and docs/ compiles unchanged against the public API, as in a <c>dotnet new console</c> project.
/// Mosaik's analyzer must report nothing in them. The snippets and samples of earlier releases must also still compile.
/// </summary>
[Slow]
public sealed partial class SnippetTests
{
    // The compiler caches the symbols of a reference, so all snippets share the references.
    private static readonly MetadataReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!) // set by every .NET host
            .Split(Path.PathSeparator).Where(File.Exists).Select(path => MetadataReference.CreateFromFile(path)),
    ];

    public static TheoryData<string> Documents
    {
        get
        {
            var root = Repository.Root;
            return [.. Directory.EnumerateFiles(Path.Combine(root, "docs"), "*.md", SearchOption.AllDirectories)
                .Where(file => !File.ReadLines(file).First().StartsWith("# Tutorial:", StringComparison.Ordinal)) // a process test builds and runs the tutorials
                .Append(Path.Combine(root, "README.md"))
                .Concat(Directory.EnumerateFiles(Path.Combine(root, "tests", "compat", "snippets"), "*.md"))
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
        var isReleased = document.StartsWith("tests", StringComparison.Ordinal);
        foreach (var (line, code) in Snippets(Path.Combine(Repository.Root, document)))
        {
            // The snippets of earlier releases omit this using directive.
            var errors = isReleased ? Compile("global using System.Net;", code) : await CompileAndAnalyzeAsync(code);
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

    [Theory]
    [InlineData("OrderBook"), InlineData("QuickStart")]
    public void Released_samples_compile(string sample)
    {
        var files = Directory.GetFiles(Repository.PathOf("tests", "compat", "samples", sample), "*.cs");
        Assert.NotEmpty(files);
        var errors = Compile(Array.ConvertAll(files, File.ReadAllText));
        Assert.True(errors.Length == 0, string.Join('\n', errors));
    }

    [Fact]
    public void An_invalid_snippet_fails_to_compile() => Assert.NotEmpty(Compile("Mosaik.Network.NoSuchMember();"));

    [Fact]
    public async Task The_analyzer_checks_snippets() => Assert.Contains("MOSAIK007", Assert.Single(await CompileAndAnalyzeAsync(
        """(await Mosaik.Network.StartAsync("shop")).Collections.Map<int, int>("stock").SetAsync(1, 2);""")), StringComparison.Ordinal);

    /// <summary>The service template consists of the files of the Shop sample, and of its own tests.</summary>
    [Theory, MemberData(nameof(Projects))]
    public async Task The_analyzer_reports_nothing_in_the_samples_and_templates(string project)
    {
        const string webUsings = """
            global using System.Net.Http.Json;
            global using Microsoft.AspNetCore.Builder;
            global using Microsoft.AspNetCore.Hosting;
            global using Microsoft.AspNetCore.Http;
            global using Microsoft.AspNetCore.Routing;
            global using Microsoft.Extensions.Configuration;
            global using Microsoft.Extensions.DependencyInjection;
            global using Microsoft.Extensions.Hosting;
            global using Microsoft.Extensions.Logging;
            global using Xunit;
            """;
        string[] folders = project.EndsWith("mosaik-service", StringComparison.Ordinal) ? [project, Path.Combine("samples", "Shop")] : [project];
        var files = folders.SelectMany(static folder => Directory.GetFiles(Repository.PathOf(folder), "*.cs", SearchOption.AllDirectories));
        var found = await CreateCompilation([webUsings, .. files.Select(File.ReadAllText)]).WithAnalyzers([new MosaikAnalyzer()]).GetAllDiagnosticsAsync();

        // Other errors are due to missing source generators and packages, but an unknown type (CS0246) would hide code from the analyzer.
        SourceText.AssertNone(Describe(found.Where(static each => each.Id == "CS0246" || !each.Id.StartsWith("CS", StringComparison.Ordinal))));
    }

    private static string[] Compile(params string[] code) => Describe(Generate(code, out var problems).GetDiagnostics().Concat(problems));

    private static async Task<string[]> CompileAndAnalyzeAsync(string code)
    {
        var analyzed = Generate([code], out var problems).WithAnalyzers([new MosaikAnalyzer()]);
        return Describe((await analyzed.GetAllDiagnosticsAsync()).Concat(problems));
    }

    // AD0001 is an exception in an analyzer.
    private static string[] Describe(IEnumerable<Diagnostic> diagnostics) =>
        [.. diagnostics.Where(d => d.Severity == DiagnosticSeverity.Error || d.Descriptor.Category == "Mosaik" || d.Id == "AD0001").Select(d => d.ToString())];

    private static Compilation Generate(string[] code, out ImmutableArray<Diagnostic> problems)
    {
        var compilation = CreateCompilation(code);
        GeneratorDriver driver = CSharpGeneratorDriver.Create(Generators(), parseOptions: new(compilation.LanguageVersion));
        driver.RunGeneratorsAndUpdateCompilation(compilation, out var generated, out problems);
        return generated;
    }

    private static CSharpCompilation CreateCompilation(string[] code)
    {
        const string implicitUsings = """
            global using System;
            global using System.Collections.Generic;
            global using System.IO;
            global using System.Linq;
            global using System.Net.Http;
            global using System.Threading;
            global using System.Threading.Tasks;
            """;
        var options = new CSharpParseOptions(LanguageVersion.Preview);
        return CSharpCompilation.Create(
            "Snippet",
            [CSharpSyntaxTree.ParseText(implicitUsings, options), .. code.Select(text => CSharpSyntaxTree.ParseText(text, options))],
            References,
            new CSharpCompilationOptions(OutputKind.ConsoleApplication, nullableContextOptions: NullableContextOptions.Enable));
    }

    /// <summary>Loads the PolyType source generator, so that [GenerateShape] works in snippets as it does in a project.</summary>
    private static ImmutableArray<ISourceGenerator> Generators()
    {
        var folder = Path.Combine(AppContext.BaseDirectory, "generators");
        return [.. Directory.EnumerateFiles(folder, "PolyType.SourceGenerator.dll")
            .SelectMany(path => System.Reflection.Assembly.LoadFrom(path).GetTypes())
            .Where(type => !type.IsAbstract && typeof(IIncrementalGenerator).IsAssignableFrom(type))
            .Select(type => ((IIncrementalGenerator)Activator.CreateInstance(type)!).AsSourceGenerator())]; // generators have no-argument constructors
    }

    private static IEnumerable<(int Line, string Code)> Snippets(string file)
    {
        StringBuilder? block = null;
        var (start, number) = (0, 0);
        foreach (var line in File.ReadLines(file))
        {
            number++;
            if (block is null)
            {
                if (Fence().IsMatch(line))
                    (block, start) = (new StringBuilder(), number);
            }
            else if (line.TrimStart().StartsWith("```", StringComparison.Ordinal))
            {
                yield return (start, block.ToString());
                block = null;
            }
            else
            {
                block.AppendLine(line);
            }
        }
    }

    [GeneratedRegex(@"StrictnessLevel( = |""\] \?\?= "")(?<level>\d+)", RegexOptions.ExplicitCapture)]
    private static partial Regex StrictnessSetting();

    [GeneratedRegex("^\\s*```(csharp|cs)\\s*$")]
    private static partial Regex Fence();
}
