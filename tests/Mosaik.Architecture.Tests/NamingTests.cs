using System.Reflection;
using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>Namespaces follow the folders, and public types have files with their names.</summary>
public sealed class NamingTests
{
    private static readonly string Root = Repository.Root;

    public static TheoryData<string> Projects => [.. Directory.GetDirectories(Path.Combine(Root, "src"))
        .Select(Path.GetFileName).OfType<string>()];

    /// <summary>The one rule of <c>dotnet format</c> that neither its quick run for white space nor the build checks.</summary>
    [Fact]
    public void Usings_are_sorted_with_System_first() => SourceText.AssertNone(
        from file in SourceText.Files
        where file.EndsWith(".cs", StringComparison.Ordinal)
        let names = SourceText.Lines(file).Select(static each => Regex.Match(each.Line, @"^using ([\w.]+);"))
            .Where(static match => match.Success).Select(static match => match.Groups[1].Value).ToList()
        let sorted = names.OrderBy(static name => name.Split('.')[0] != "System").ThenBy(static name => name, StringComparer.OrdinalIgnoreCase)
        where !names.SequenceEqual(sorted)
        select $"{file}: {string.Join(", ", sorted)}");

    [Theory, MemberData(nameof(Projects))]
    public void Namespace_is_folder(string project)
    {
        var directory = Path.Combine(Root, "src", project);
        var wrong =
            from file in Directory.EnumerateFiles(directory, "*.cs", SearchOption.AllDirectories)
            let folder = Path.GetRelativePath(Path.Combine(Root, "src"), Path.GetDirectoryName(file)!) // a file has a directory
                .Replace(Path.DirectorySeparatorChar, '/')
            let module = Modules.GroupingFolders.Contains(folder) ? folder[..folder.LastIndexOf('/')] : folder
            let expected = Modules.InCollectionsNamespace.Any(name => module == "Mosaik/" + name) ? "Mosaik.Collections" : module.Replace('/', '.')
            let declared = File.ReadLines(file)
                .FirstOrDefault(line => line.StartsWith("namespace ", StringComparison.Ordinal))
            where declared is not null && declared != $"namespace {expected};" && !Modules.IsHostExtension(declared)
            select $"{Path.GetRelativePath(Root, file)}: {declared}";
        Assert.Empty(wrong);
    }

    [Theory]
    [InlineData("Mosaik.Waiting"), InlineData("Mosaik.Postcard"), InlineData("Mosaik.Quic")]
    [InlineData("Mosaik.FusionCache"), InlineData("Mosaik.ServiceDiscovery"), InlineData("Mosaik.Aspire")]
    [InlineData("Mosaik"), InlineData("Mosaik.Testing"), InlineData("Mosaik.Hosting"), InlineData("Mosaik.Relay")]
    [InlineData("Mosaik.Tickets"), InlineData("Mosaik.AspNetCore"), InlineData("Mosaik.Ui")]
    [InlineData("Mosaik.DistributedLock"), InlineData("Mosaik.Orleans")]
    public void A_public_type_has_a_file_of_its_name(string project)
    {
        var files = Directory.EnumerateFiles(Path.Combine(Root, "src", project), "*.cs", SearchOption.AllDirectories)
            .Select(file => Path.GetFileNameWithoutExtension(file).Split('.')[0]).ToHashSet(StringComparer.Ordinal);
        var missing = Assembly.Load(project).GetExportedTypes()
            .Where(type => !type.IsNested && type.Namespace!.StartsWith("Mosaik", StringComparison.Ordinal)) // exported types have one
            .Select(type => type.Name.Split('`')[0])
            .Where(name => !files.Contains(name));
        Assert.Empty(missing);
    }
}
