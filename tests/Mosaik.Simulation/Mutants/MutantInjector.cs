using System.Globalization;
using System.Text;

namespace Mosaik.Simulation.Mutants;

/// <summary>Injects the catalogued mutants into a copy of the source. Each is behind a switch, so one build contains them all.</summary>
/// <remarks>
/// A statement becomes <c>if (switch) { mutated } else { original }</c>, and an expression <c>(switch ? mutated : original)</c>. Mutation
/// sites may coincide or be nested. The shipped source is never changed.
/// </remarks>
internal static class MutantInjector
{
    /// <summary>The name of the switch type that is added to a mutation build.</summary>
    public const string SwitchType = "Mosaik.Planted.Mutant";

    /// <summary>The source of that type.</summary>
    public const string SwitchSource = """
        namespace Mosaik.Planted;

        public static class Mutant
        {
            [System.ThreadStatic] private static int s_current;
            [System.ThreadStatic] private static long s_uses;
            [System.ThreadStatic] private static long s_hits;

            public static void Select(int number, long mostUses) => (s_current, s_uses, s_hits) = (number, mostUses, 0);

            public static long Hits() => s_hits;

            public static bool Is(int number)
            {
                if (s_current == 0)
                    return false;
                // Once: who says what happened passes planted places too.
                if (--s_uses == 0)
                    throw new System.InvalidOperationException("The run does not end.");
                if (number != s_current)
                    return false;
                s_hits++;
                return true;
            }
        }
        """;

    private const string SourceFolder = "src";
    private const string LowestProject = "Mosaik.Quic";   // all other mutated projects reference it

    /// <summary>Rewrites the files of the copy and writes the list of injected mutants.</summary>
    /// <param name="tree">The root of the copy.</param>
    /// <param name="list">The output path of the list.</param>
    /// <param name="catalogues">The folder of the catalogues.</param>
    public static int Inject(string tree, string list, string catalogues)
    {
        List<string> problems = [];
        List<InjectedMutant> all = [];
        foreach (var path in MutationSource.Catalogues(catalogues))
        {
            foreach (var source in MutationSource.ReadAll(path))
                all.Add(new InjectedMutant(all.Count + 1, source));
        }

        foreach (var group in all.GroupBy(p => p.Source.SourcePath))
        {
            var path = Path.Combine(tree, group.Key);
            if (!File.Exists(path))
            {
                problems.AddRange(group.Select(p => $"{p.Source.Name}: there is no file {path}"));
                continue;
            }

            var text = File.ReadAllText(path);
            List<Change> changes = [];
            foreach (var mutant in group)
            {
                var places = mutant.Source.FindIn(text);
                if (places.Count == 1)
                    changes.Add(new Change(places[0].Start, places[0].End, mutant));
                else
                    problems.Add($"{mutant.Source.Name}: its original is {places.Count} times in {group.Key}; it has to be there once");
            }

            File.WriteAllText(path, Render(text, 0, text.Length, changes, problems));
        }

        File.WriteAllText(Path.Combine(tree, SourceFolder, LowestProject, "PlantedMutant.cs"), SwitchSource);
        File.WriteAllLines(list, all.Select(p => p.Source.ToMutation(p.Number).ToString()));
        foreach (var problem in problems)
            Console.Error.WriteLine(problem);
        Console.WriteLine($"{all.Count} mutations in {all.Select(p => p.Source.File).Distinct().Count()} files, {problems.Count} do not apply");
        return problems.Count == 0 ? 0 : 1;
    }

    private static string Render(string text, int start, int end, List<Change> changes, List<string> problems)
    {
        var result = new StringBuilder();
        var at = start;
        foreach (var place in changes.GroupBy(c => (c.Start, c.End)).OrderBy(g => g.Key.Start).ThenByDescending(g => g.Key.End))
        {
            (var from, var to) = place.Key;
            if (from < at)
            {
                // A site nested in the previous one is already rendered. A partial overlap is an error.
                if (to > at)
                    problems.AddRange(place.Select(c => $"{c.InjectedMutant.Source.Name}: its place overlaps that of another mutation"));
                continue;
            }

            result.Append(text, at, from - at);
            List<Change> inner = [.. changes.Where(c => c.Start >= from && c.End <= to && (c.Start, c.End) != place.Key)];
            var code = Render(text, from, to, inner, problems);
            foreach (var change in place)
            {
                var on = string.Create(CultureInfo.InvariantCulture, $"global::{SwitchType}.Is({change.InjectedMutant.Number})");
                var mutated = change.InjectedMutant.Source.Mutated;
                code = change.InjectedMutant.Source.IsStatement ? $"if ({on}) {{ {mutated} }} else {{ {code} }}" : $"({on} ? {mutated} : {code})";
            }

            result.Append(code);
            at = to;
        }

        return result.Append(text, at, end - at).ToString();
    }

    private sealed record InjectedMutant(int Number, MutationSource Source);

    private sealed record Change(int Start, int End, InjectedMutant InjectedMutant);
}
