namespace Mosaik.Simulation.Mutants;

/// <summary>A mutant: the rule that it breaks and the simulations that must detect it.</summary>
/// <param name="Number">The 1-based number that enables the mutant in a mutation build.</param>
/// <param name="Name">The name shown in the result table.</param>
/// <param name="Rule">The rule that it breaks, in a few words.</param>
/// <param name="Worlds">The names of the simulations, which are tried round-robin.</param>
/// <param name="From">The first seed. If few seeds detect the mutant, this is set close to one that does.</param>
internal sealed record Mutation(int Number, string Name, string Rule, IReadOnlyList<string> Worlds, ulong From)
{
    /// <summary>Formats the mutation as a tab-separated line.</summary>
    public override string ToString() => string.Create(
        System.Globalization.CultureInfo.InvariantCulture, $"{Number}\t{Name}\t{Rule}\t{string.Join(' ', Worlds)}\t{From}");

    /// <summary>Parses a tab-separated line.</summary>
    public static Mutation Parse(string line) =>
        line.Split('\t') is [var number, var name, var rule, var worlds, var from]
        ? new Mutation(
            int.Parse(number, System.Globalization.CultureInfo.InvariantCulture), name, rule, worlds.Split(' '),
            ulong.Parse(from, System.Globalization.CultureInfo.InvariantCulture))
        : throw new FormatException($"not a line of a list of mutations: {line}");
}
