using System.Collections.Immutable;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace Mosaik.Architecture.Tests;

/// <summary>Compiles the programs of the documentation against the public API, as in a <c>dotnet new console</c> project.</summary>
internal static partial class SnippetCompiler
{
    /// <summary>The implicit usings that a web project adds.</summary>
    public const string WebUsings = """
        global using System.Net.Http.Json;
        global using Microsoft.AspNetCore.Builder;
        global using Microsoft.AspNetCore.Hosting;
        global using Microsoft.AspNetCore.Http;
        global using Microsoft.AspNetCore.Routing;
        global using Microsoft.Extensions.Configuration;
        global using Microsoft.Extensions.DependencyInjection;
        global using Microsoft.Extensions.Hosting;
        global using Microsoft.Extensions.Logging;
        """;

    private const string ImplicitUsings = """
        global using System;
        global using System.Collections.Generic;
        global using System.IO;
        global using System.Linq;
        global using System.Net.Http;
        global using System.Threading;
        global using System.Threading.Tasks;
        """;

    private static readonly CSharpParseOptions Options = new(LanguageVersion.Preview);

    // The compiler caches the symbols of a reference, so all snippets share the references.
    private static readonly MetadataReference[] References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!) // set by every .NET host
            .Split(Path.PathSeparator).Where(File.Exists).Select(path => MetadataReference.CreateFromFile(path)),
    ];

    // The project file copies the source generators that the programs use.
    private static readonly Type[] Generators =
    [
        .. Directory.EnumerateFiles(Path.Combine(AppContext.BaseDirectory, "generators"), "*.dll")
            .SelectMany(static path => System.Reflection.Assembly.LoadFrom(path).GetTypes())
            .Where(static type => !type.IsAbstract && typeof(IIncrementalGenerator).IsAssignableFrom(type)),
    ];

    /// <summary>Creates the compilation of a program from the text of its files, without running source generators.</summary>
    public static CSharpCompilation Create(IEnumerable<string> code, string assembly = "Snippet") => CSharpCompilation.Create(
        assembly,
        code.Prepend(ImplicitUsings).Select(static text => CSharpSyntaxTree.ParseText(text, Options)),
        References,
        new CSharpCompilationOptions(OutputKind.ConsoleApplication, nullableContextOptions: NullableContextOptions.Enable));

    /// <summary>Runs the source generators, so that attributes such as [GenerateShape] work as they do in a project.</summary>
    public static Compilation Generate(Compilation compilation, out ImmutableArray<Diagnostic> problems)
    {
        var generators = Generators.Select(static type => ((IIncrementalGenerator)Activator.CreateInstance(type)!).AsSourceGenerator()); // generators are classes
        CSharpGeneratorDriver.Create(generators, parseOptions: Options).RunGeneratorsAndUpdateCompilation(compilation, out var generated, out problems);
        return generated;
    }

    /// <summary>Returns the C# blocks of a Markdown file, each with the number of its first line.</summary>
    public static IEnumerable<(int Line, string Code)> Snippets(string file)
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

    [GeneratedRegex("^\\s*```(csharp|cs)\\s*$")]
    private static partial Regex Fence();
}
