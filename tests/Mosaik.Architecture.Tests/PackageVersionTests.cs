using System.Text.Json;
using System.Xml.Linq;

namespace Mosaik.Architecture.Tests;

/// <summary>Transitive pinning makes every central version that a project sees a dependency of its published package.</summary>
public sealed class PackageVersionTests
{
    [Fact]
    public void No_version_for_tests_or_benchmarks_is_pinned_in_a_published_package()
    {
        var allowed = XDocument.Load(Repository.PathOf("Directory.Packages.props")).Descendants("ItemGroup")
            .Where(static group => group.Attribute("Label")?.Value is "product" or "analyzers")
            .SelectMany(static group => group.Elements().Attributes("Include"))
            .Select(static name => name.Value).ToHashSet(StringComparer.OrdinalIgnoreCase);
        var pinned = (
            from file in SourceText.Files
            where file.Split('/') is ["src", _, "packages.lock.json"]
            from package in PinnedPackages(file)
            select (File: file, Package: package)).ToList();

        Assert.NotEmpty(pinned);
        SourceText.AssertNone(pinned.Where(each => !allowed.Contains(each.Package)).Select(static each => $"{each.File}: {each.Package}"));
    }

    private static List<string> PinnedPackages(string lockFile)
    {
        using var document = JsonDocument.Parse(File.ReadAllText(Repository.PathOf(lockFile)));
        return
        [
            .. from framework in document.RootElement.GetProperty("dependencies").EnumerateObject()
               from package in framework.Value.EnumerateObject()
               where package.Value.GetProperty("type").ValueEquals("CentralTransitive")
               select package.Name,
        ];
    }
}
