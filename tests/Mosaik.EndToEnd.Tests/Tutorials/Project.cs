using System.Runtime.InteropServices;
using System.Text.Json;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>
/// Emulates <c>dotnet new</c> and the build of <c>dotnet run</c>. It compiles in-process against libraries that are already built,
/// because a real build for every step would dominate the test time.
/// </summary>
internal sealed class Project(string folder, bool isWeb)
{
    private static readonly string[] ConsoleUsings =
        ["System", "System.Collections.Generic", "System.IO", "System.Linq", "System.Net.Http", "System.Threading", "System.Threading.Tasks"];

    private static readonly string[] WebUsings =
    [
        "Microsoft.AspNetCore.Builder", "Microsoft.AspNetCore.Http", "Microsoft.Extensions.Configuration", "Microsoft.Extensions.DependencyInjection",
        "Microsoft.Extensions.Hosting",
    ];

    private static readonly string WebLibraries = Path.GetFullPath(Path.Combine(Programs.PathOf("Shop"), ".."));
    private static readonly string Runtime = RuntimeEnvironment.GetRuntimeDirectory();
    private static readonly Lazy<MetadataReference[]> ConsoleFramework = new(static () => References(Runtime));
    private static readonly Lazy<MetadataReference[]> WebFramework = new(static () => [.. ConsoleFramework.Value, .. References(WebRuntime())]);

    private readonly Dictionary<string, string> _files = new(StringComparer.Ordinal);
    private readonly List<string> _libraries = [];
    private string? _built;
    private int _builds;

    public string Folder { get; } = Directory.CreateDirectory(folder).FullName;

    public bool IsBuilt => _built is not null;

    public void Write(string name, string text)
    {
        if (name.EndsWith(".cs", StringComparison.Ordinal))
            (_files[name], _built) = (text, null);
        var file = new FileInfo(Path.Combine(Folder, name));
        file.Directory?.Create();
        File.WriteAllText(file.FullName, text);
    }

    public string[] ReadProfileArguments(string profile)
    {
        using var settings = JsonDocument.Parse(File.ReadAllText(Path.Combine(Folder, "Properties", "launchSettings.json")));
        return settings.RootElement.GetProperty("profiles").GetProperty(profile).GetProperty("commandLineArgs").ToString().Split(' ');
    }

    /// <summary>References a library and those of its dependencies that the framework does not provide.</summary>
    public void AddReference(string assembly)
    {
        var path = Path.Combine(isWeb ? WebLibraries : Programs.Folder, assembly + ".dll");
        if (!File.Exists(path) || _libraries.Contains(path))
            return;
        _libraries.Add(path);
        using var module = ModuleMetadata.CreateFromFile(path);
        var metadata = module.GetMetadataReader();
        foreach (var needed in metadata.AssemblyReferences)
            AddReference(metadata.GetString(metadata.GetAssemblyReference(needed).Name));
    }

    /// <summary>Compiles the project if it has changed, and fails on any warning.</summary>
    /// <returns>The path of the program.</returns>
    public string Build()
    {
        if (_built is not null)
            return _built;
        var output = Directory.CreateDirectory(Path.Combine(Folder, $"build-{++_builds}")).FullName;
        var framework = (isWeb ? WebFramework : ConsoleFramework).Value;
        var own = _libraries.FindAll(library => !Array.Exists(framework, f => Path.GetFileName(f.Display) == Path.GetFileName(library)));
        var usings = string.Concat(ConsoleUsings.Concat(isWeb ? WebUsings : []).Select(static name => $"global using {name};"));
        var assembly = Path.GetFileName(Folder); // the shop names its network after the application
        var compilation = CSharpCompilation.Create(
            assembly,
            [CSharpSyntaxTree.ParseText(usings), .. _files.Select(static file => CSharpSyntaxTree.ParseText(file.Value, path: file.Key))],
            [.. framework, .. own.Select(static library => MetadataReference.CreateFromFile(library))],
            new CSharpCompilationOptions(OutputKind.ConsoleApplication, nullableContextOptions: NullableContextOptions.Enable));
        var program = Path.Combine(output, $"{assembly}.dll");
        var problems = compilation.Emit(program).Diagnostics.Where(static d => d.Severity >= DiagnosticSeverity.Warning).ToArray();
        Assert.True(problems.Length == 0, string.Join<Diagnostic>('\n', problems));
        foreach (var library in own)
            File.Copy(library, Path.Combine(output, Path.GetFileName(library)));
        File.WriteAllText(
            Path.Combine(output, $"{assembly}.runtimeconfig.json"),
            $$"""{ "runtimeOptions": { "framework": { "name": "Microsoft.{{(isWeb ? "AspNetCore" : "NETCore")}}.App", "version": "{{Environment.Version.Major}}.0.0" } } }""");
        return _built = program;
    }

    private static string WebRuntime() =>
        Directory.GetDirectories(Path.Combine(Runtime, "..", "..", "Microsoft.AspNetCore.App"), $"{Environment.Version.Major}.*").Order(StringComparer.Ordinal).Last();

    private static MetadataReference[] References(string directory) =>
        [.. Directory.GetFiles(directory, "*.dll").Where(IsManaged).Select(static file => MetadataReference.CreateFromFile(file))];

    private static bool IsManaged(string file)
    {
        using var reader = new System.Reflection.PortableExecutable.PEReader(File.OpenRead(file));
        return reader.HasMetadata;
    }
}
