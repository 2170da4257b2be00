namespace Mosaik.Tests;

/// <summary>Locates the programs of this repository that tests run as processes.</summary>
internal static class Programs
{
    /// <summary>The test output directory, unless <c>MOSAIK_PROGRAMS</c> names the directory of a precompiled build.</summary>
    public static readonly string Folder =
        Path.TrimEndingDirectorySeparator(Environment.GetEnvironmentVariable("MOSAIK_PROGRAMS") ?? AppContext.BaseDirectory);

    public static readonly string Tool = PathOf("Mosaik.Cli");

    /// <summary>
    /// Looks for the assembly in <see cref="Folder"/>, then in its own project's output directory for that build. Falls back to the regular
    /// build if it was not precompiled.
    /// </summary>
    public static string PathOf(string assembly) => Find(Folder, assembly) is var path && File.Exists(path)
        ? path
        : Find(Path.TrimEndingDirectorySeparator(AppContext.BaseDirectory), assembly);

    private static string Find(string folder, string assembly)
    {
        var beside = Path.Combine(folder, assembly + ".dll");
        return File.Exists(beside)
            ? beside
            : Path.GetFullPath(Path.Combine(folder, "..", "..", assembly, Path.GetFileName(folder), assembly + ".dll"));
    }
}
