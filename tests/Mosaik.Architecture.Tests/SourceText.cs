namespace Mosaik.Architecture.Tests;

/// <summary>Enumerates the repository's text files, excluding build output.</summary>
internal static class SourceText
{
    private static readonly HashSet<string> Extensions = new(StringComparer.Ordinal)
    {
        "", ".c", ".cs", ".csproj", ".editorconfig", ".gitattributes", ".gitignore", ".h", ".json", ".md", ".props", ".sh",
        ".slnx", ".targets", ".template", ".txt", ".xml",
    };

    /// <summary>The sorted paths, relative to the repository root and with forward slashes.</summary>
    public static IReadOnlyList<string> Files { get; } =
        [.. EnumerateFiles(new DirectoryInfo(Repository.Root), Ignored()).Order(StringComparer.Ordinal)];

    /// <summary>Returns a file's lines with their one-based numbers.</summary>
    public static IEnumerable<(int Number, string Line)> Lines(string file) =>
        File.ReadLines(Path.Combine(Repository.Root, file)).Select(static (line, index) => (index + 1, line));

    /// <summary>Fails if there are any violations, and lists them one per line.</summary>
    public static void AssertNone(IEnumerable<string> found)
    {
        List<string> all = [.. found];
        Assert.True(all.Count == 0, $"{all.Count} found:\n{string.Join('\n', all)}");
    }

    private static IEnumerable<string> EnumerateFiles(DirectoryInfo folder, HashSet<string> ignored)
    {
        foreach (var file in folder.EnumerateFiles().Where(static f => Extensions.Contains(f.Extension)))
            yield return Path.GetRelativePath(Repository.Root, file.FullName).Replace('\\', '/');
        foreach (var child in folder.EnumerateDirectories().Where(child => !ignored.Contains(child.Name)))
            foreach (var file in EnumerateFiles(child, ignored))
                yield return file;
    }

    private static HashSet<string> Ignored() =>
        [".git", .. File.ReadLines(Repository.PathOf(".gitignore")).Where(static line => line.EndsWith('/')).Select(static line => line.Trim('/'))];
}
