using Microsoft.CodeAnalysis;

namespace Mosaik.Architecture.Tests.Releases;

/// <summary>A C# block, a sample or a template of a release.</summary>
/// <param name="Name">The directory of a project, or a page's path without its extension and the block's number on that page.</param>
/// <param name="Files">The code, settings and resources by their relative paths.</param>
internal sealed record DocumentedProgram(string Name, IReadOnlyDictionary<string, string> Files)
{
    // The blocks of package READMEs are fragments of a web project, which use these variables and types without declaring them.
    private const string FragmentContext = $$"""
        {{SnippetCompiler.WebUsings}}
        global using Aspire.Hosting;
        global using Medallion.Threading;
        global using Microsoft.EntityFrameworkCore;
        global using Mosaik.Collections;
        global using Mosaik.Streams;
        global using Mosaik.Tickets;
        global using Orleans.Hosting;
        global using ZiggyCreatures.Caching.Fusion;
        global using static Context;

        static class Context
        {
            public static WebApplicationBuilder builder;
            public static WebApplication app;
            public static IDistributedLockProvider locks;
            public static ModelBuilder modelBuilder;
            public static IDbContextFactory<ShopContext> contexts;
            public static Mosaik.Jobs.WorkQueue<Mail> mails;
            public static Mosaik.Network network;
            public static Mosaik.Quic.QuicConnection connection;
            public static System.Net.IPEndPoint relay;
            public static byte[] publicKey;
            public static string token;
            public static Task SendInvoicesAsync(CancellationToken token) => Task.CompletedTask;
        }

        class ShopContext : DbContext { public DbSet<Order> Orders { get; set; } }
        record Order(int Id = 0);
        record Mail(int Order);
        namespace Projects { class Shop : IProjectMetadata { public string ProjectPath => ""; } }
        """;

    /// <summary>Returns the pages that a user of the release reads.</summary>
    public static IEnumerable<string> FindPages(string root) =>
        from file in Directory.EnumerateFiles(root, "*.md", SearchOption.AllDirectories).Order(StringComparer.Ordinal)
        where GetPath(root, file).Split('/') is ["README.md"] or ["docs" or "samples" or "src", not ("internals" or "protocol"), ..]
        select file;

    /// <summary>Reads the programs of the release whose files are in a directory, and applies an edit to each of their files.</summary>
    public static List<DocumentedProgram> ReadAll(string root, Func<string, string> edit)
    {
        var shop = Path.Combine(root, "samples", "Shop");
        List<DocumentedProgram> programs =
        [
            .. Directory.GetDirectories(Path.Combine(root, "samples")).Select(folder => ReadProject(root, folder)),
            .. Directory.GetDirectories(Path.Combine(root, "src", "Mosaik.Templates", "templates"))
                .Select(folder => ReadProject(root, folder.EndsWith("mosaik-service", StringComparison.Ordinal) ? [folder, shop] : [folder])),
        ];

        // A tutorial lists the files of its sample, which compile only together.
        var sampleFiles = programs.SelectMany(static program => program.Files.Values).ToHashSet(StringComparer.Ordinal);
        programs.AddRange(
            from page in FindPages(root)
            let path = GetPath(root, page)[..^".md".Length]
            from block in SnippetCompiler.Snippets(page).Index()
            where !sampleFiles.Contains(block.Item.Code)
            select new DocumentedProgram($"{path} {block.Index + 1}", new Dictionary<string, string>(StringComparer.Ordinal)
            {
                ["Program.cs"] = block.Item.Code,
                ["Context.cs"] = path.StartsWith("src/", StringComparison.Ordinal) ? FragmentContext : "",
            }));
        return programs.ConvertAll(program => program with { Files = program.Files.ToDictionary(static file => file.Key, file => edit(file.Value), StringComparer.Ordinal) });
    }

    /// <summary>Compiles the program against today's libraries, and returns the errors.</summary>
    public string[] Compile(string assemblyName, Stream assembly)
    {
        var code = Files.Where(static file => Path.GetExtension(file.Key) is ".cs").Select(static file => file.Value);
        var resources = Files.Where(static file => Path.GetExtension(file.Key) is ".html")
            .Select(static file => new ResourceDescription(file.Key, () => new MemoryStream(System.Text.Encoding.UTF8.GetBytes(file.Value)), isPublic: true));
        var result = SnippetCompiler.Generate(SnippetCompiler.Create(code, assemblyName), out var problems).Emit(assembly, manifestResources: resources);
        return [.. result.Diagnostics.Concat(problems).Where(static problem => problem.Severity == DiagnosticSeverity.Error).Select(static problem => problem.ToString())];
    }

    /// <summary>Reads a project. Further directories supply the files that the first one lacks.</summary>
    private static DocumentedProgram ReadProject(string root, params string[] folders)
    {
        var isWeb = File.ReadAllText(Directory.GetFiles(folders[0], "*.csproj").Single()).Contains("Microsoft.NET.Sdk.Web", StringComparison.Ordinal);
        var files = new Dictionary<string, string>(StringComparer.Ordinal) { ["Usings.cs"] = isWeb ? SnippetCompiler.WebUsings : "" };
        foreach (var folder in folders)
        {
            foreach (var file in Directory.EnumerateFiles(folder, "*", SearchOption.AllDirectories))
            {
                if (Path.GetExtension(file) is ".cs" or ".html" || Path.GetFileName(file).StartsWith("appsettings.", StringComparison.Ordinal))
                    files.TryAdd(GetPath(folder, file), File.ReadAllText(file));
            }
        }

        return new(GetPath(root, folders[0]), files);
    }

    private static string GetPath(string root, string file) => Path.GetRelativePath(root, file).Replace('\\', '/');
}
