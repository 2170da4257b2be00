using System.Globalization;

namespace Mosaik.Simulation.Mutants;

/// <summary>A seed that detected a mutant. The next run tries it first.</summary>
/// <param name="World">The name of the simulation.</param>
/// <param name="Seed">The seed.</param>
/// <param name="Milliseconds">The approximate time to detection. Slow seeds are started first.</param>
internal sealed record KnownSeed(string World, ulong Seed, int Milliseconds)
{
    private const string Head = "# What showed each planted bug: its name, world, seed, and milliseconds. Written by eng/mutation/run --record.";

    /// <summary>Reads the seeds, keyed by mutant name. A missing file gives an empty result.</summary>
    public static Dictionary<string, KnownSeed> ReadAll(string path)
    {
        var known = new Dictionary<string, KnownSeed>(StringComparer.Ordinal);
        if (!File.Exists(path))
            return known;
        foreach (var line in File.ReadLines(path).Where(static line => line.Length > 0 && line[0] != '#'))
        {
            if (line.Split(' ') is not [var name, var world, var seed, var milliseconds])
                throw new FormatException($"{path}: not a bug, a world, a seed and milliseconds: {line}");
            known[name] = new KnownSeed(
                world, ulong.Parse(seed, CultureInfo.InvariantCulture), int.Parse(milliseconds, CultureInfo.InvariantCulture));
        }
        return known;
    }

    /// <summary>Writes the seeds sorted by mutant name, so that the file is easy to diff and merge.</summary>
    public static void WriteAll(string path, IEnumerable<(string Name, KnownSeed Seed)> known) => File.WriteAllText(path, string.Concat(known
        .OrderBy(static bug => bug.Name, StringComparer.Ordinal)
        .Select(static bug => string.Create(CultureInfo.InvariantCulture, $"{bug.Name} {bug.Seed.World} {bug.Seed.Seed} {bug.Seed.Milliseconds}\n"))
        .Prepend(Head + "\n")));
}
