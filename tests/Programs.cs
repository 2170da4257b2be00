namespace Mosaik.Tests;

/// <summary>Where the programs of this repository lie that tests run as processes.</summary>
internal static class Programs
{
    /// <summary>Beside the tests, unless <c>MOSAIK_PROGRAMS</c> names the folder of another build of them: a precompiled one.</summary>
    public static readonly string Folder =
        Path.TrimEndingDirectorySeparator(Environment.GetEnvironmentVariable("MOSAIK_PROGRAMS") ?? AppContext.BaseDirectory);

    public static readonly string Tool = PathOf("Mosaik.Cli");

    /// <summary>In that folder, or in the one of its own project next to it; where it was not precompiled, as it was built.</summary>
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
