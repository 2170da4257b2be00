using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Diagnostics;

namespace Mosaik.Analyzers.Tests;

/// <summary>Compiles source text against the library, as an editor does, and runs the analyzer on it.</summary>
internal static class CaseProject
{
    private const string Usings = """
        global using System;
        global using System.Collections.Generic;
        global using System.Diagnostics;
        global using System.IO;
        global using System.Linq;
        global using System.Net.Http;
        global using System.Text.Json.Serialization;
        global using System.Threading;
        global using System.Threading.Tasks;
        global using Medallion.Threading;
        global using Microsoft.EntityFrameworkCore;
        global using Microsoft.Extensions.Logging;
        global using Mosaik;
        global using Mosaik.Collections;
        global using Mosaik.Groups;
        global using Mosaik.Jobs;
        global using Mosaik.Primitives;
        """;

    // The compiler caches the symbols of a reference, so all cases share one project.
    private static readonly Project Empty = new AdhocWorkspace().AddProject("Cases", LanguageNames.CSharp)
        .WithCompilationOptions(new CSharpCompilationOptions(OutputKind.DynamicallyLinkedLibrary, nullableContextOptions: NullableContextOptions.Enable))
        .WithMetadataReferences(((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!) // set by every .NET host
            .Split(Path.PathSeparator).Where(File.Exists).Select(static path => MetadataReference.CreateFromFile(path)))
        .AddDocument("Usings.cs", Usings).Project;

    public static Document Create(string code) => Empty.AddDocument("Case.cs", code);

    /// <summary>Compiles a library whose source the analyzer cannot read.</summary>
    public static async Task<MetadataReference> CompileAsync(string code)
    {
        var compilation = await Create(code).Project.WithAssemblyName("Library").GetCompilationAsync();
        Assert.NotNull(compilation);
        using var image = new MemoryStream();
        Assert.True(compilation.Emit(image).Success);
        return MetadataReference.CreateFromImage(image.ToArray());
    }

    /// <summary>Returns the analyzer's findings. The document must compile, and the analyzer must not throw.</summary>
    public static async Task<ImmutableArray<Diagnostic>> AnalyzeAsync(Document document)
    {
        var compilation = await document.Project.GetCompilationAsync();
        Assert.NotNull(compilation);
        var all = await compilation.WithAnalyzers([new MosaikAnalyzer()]).GetAllDiagnosticsAsync();
        var errors = all.Where(static each => (each.Severity == DiagnosticSeverity.Error && each.Descriptor.Category != "Mosaik") || each.Id == "AD0001").ToList();
        Assert.True(errors.Count == 0, string.Join('\n', errors));
        return [.. all.Where(static each => each.Descriptor.Category == "Mosaik")];
    }
}
