namespace Mosaik.Architecture.Tests;

/// <summary>The text files of the repository, without what builds leave in it.</summary>
internal static class SourceText
{
    private static readonly HashSet<string> Extensions = new(StringComparer.Ordinal)
    {
        "", ".c", ".cs", ".csproj", ".editorconfig", ".gitattributes", ".gitignore", ".h", ".json", ".md", ".props", ".sh",
        ".slnx", ".targets", ".template", ".txt", ".xml",
    };

    /// <summary>Paths below the root, with slashes, in order.</summary>
    public static IReadOnlyList<string> Files { get; } =
        [.. Below(new DirectoryInfo(Repository.Root), Ignored()).Order(StringComparer.Ordinal)];

    /// <summary>The lines of one of them with their numbers, from 1.</summary>
    public static IEnumerable<(int Number, string Line)> Lines(string file) =>
        File.ReadLines(Path.Combine(Repository.Root, file)).Select(static (line, index) => (index + 1, line));

    /// <summary>Fails with all that was found, one a line.</summary>
    public static void AssertNone(IEnumerable<string> found)
    {
        List<string> all = [.. found];
        Assert.True(all.Count == 0, $"{all.Count} found:\n{string.Join('\n', all)}");
    }

    private static IEnumerable<string> Below(DirectoryInfo folder, HashSet<string> ignored)
    {
        foreach (var file in folder.EnumerateFiles().Where(static f => Extensions.Contains(f.Extension)))
            yield return Path.GetRelativePath(Repository.Root, file.FullName).Replace('\\', '/');
        foreach (var child in folder.EnumerateDirectories().Where(child => !ignored.Contains(child.Name)))
            foreach (var file in Below(child, ignored))
                yield return file;
    }

    private static HashSet<string> Ignored() =>
        [".git", .. File.ReadLines(Repository.PathOf(".gitignore")).Where(static line => line.EndsWith('/')).Select(static line => line.Trim('/'))];
}
