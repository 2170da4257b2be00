namespace Mosaik.EndToEnd.Tests;

/// <summary>Where the programs of this repository lie that tests run as processes.</summary>
internal static class Programs
{
    /// <summary>Beside the tests, unless <c>MOSAIK_PROGRAMS</c> names the folder of another build of them: a precompiled one.</summary>
    public static readonly string Folder =
        Path.TrimEndingDirectorySeparator(Environment.GetEnvironmentVariable("MOSAIK_PROGRAMS") ?? AppContext.BaseDirectory);

    public static readonly string Tool = PathOf("Mosaik.Cli");

    /// <summary>In that folder, or in the one of its own project next to it.</summary>
    public static string PathOf(string assembly)
    {
        var beside = Path.Combine(Folder, assembly + ".dll");
        return File.Exists(beside)
            ? beside
            : Path.GetFullPath(Path.Combine(Folder, "..", "..", assembly, Path.GetFileName(Folder), assembly + ".dll"));
    }
}
