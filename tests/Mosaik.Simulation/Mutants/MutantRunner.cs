using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;

namespace Mosaik.Simulation.Mutants;

/// <summary>
/// Runs seeds against each mutant until the first violation. A mutant that survives all seeds reveals a gap in the simulation.
/// </summary>
internal sealed class MutantRunner
{
    // Detects infinite loops: a normal run passes mutation sites a few hundred thousand times.
    private const long MaxUses = 50_000_000;

    private readonly MutantSwitch _switch;
    private readonly Lock _gate = new();
    private readonly List<SeedSearch> _open;

    private MutantRunner(MutantSwitch mutantSwitch, IEnumerable<SeedSearch> searches)
    {
        _switch = mutantSwitch;
        // Start the slowest work first. Mutants without a known seed are the slowest.
        _open = [.. searches.OrderByDescending(static search => search.ExpectedMilliseconds)];
    }

    /// <summary>Runs all mutants and finally prints "N passed, N failed". A detected mutant counts as passed.</summary>
    /// <param name="mutations">The mutants to run.</param>
    /// <param name="known">The path of the file of known seeds.</param>
    /// <param name="records">Whether to update that file.</param>
    /// <param name="seeds">The maximum number of seeds to try per mutant.</param>
    /// <param name="from">The first seed.</param>
    /// <param name="threads">How many seeds run at a time.</param>
    public static int Run(IReadOnlyList<Mutation> mutations, string known, bool records, int seeds, ulong from, int threads)
    {
        if (MutantSwitch.Find() is not { } mutantSwitch)
        {
            Console.Error.WriteLine(
                "nothing is planted in this build: use eng/mutation/run, which makes a copy of the source that has the bugs");
            return 3;
        }

        if (mutations.FirstOrDefault(static m => m.Worlds.Any(static w => Worlds.Find(w) is null)) is { } lost)
            throw new FormatException($"{lost.Name}: one of its worlds does not exist: {string.Join(' ', lost.Worlds)}");
        var last = KnownSeed.ReadAll(known).Where(static bug => Worlds.Find(bug.Value.World) is not null).ToDictionary(StringComparer.Ordinal);
        List<SeedSearch> all = [.. mutations.Select(m => new SeedSearch(m, last.GetValueOrDefault(m.Name), seeds, from))];
        Console.WriteLine($"{"",-4} {"mutant",-34} {"rule",-22} {"seeds",6} {"time",7}  invariant and world");
        Workers.Run(threads, new MutantRunner(mutantSwitch, all).Work());
        var found = all.FindAll(static s => s.DetectingSeed is not null);
        found = [.. found.Except(FailingWithoutMutant(found, threads))];
        if (records)
        {
            KnownSeed.WriteAll(known, found
                .Select(s => (s.Mutation.Name, s.WasKnown ? last[s.Mutation.Name] : s.DetectingSeed!))); // each search has found a seed
        }
        else if (all.Count(static s => !s.WasKnown) is > 0 and var searched)
        {
            Console.WriteLine($"{searched} of {all.Count} had to be searched for; eng/mutation/run --record notes the seeds, for the next time");
        }

        var caught = found.Count;
        Console.WriteLine($"{caught} passed, {all.Count - caught} failed");
        return caught == all.Count ? 0 : 1;
    }

    /// <summary>The control run: a seed that also fails without its mutant does not show that the mutant is detected.</summary>
    private static ConcurrentBag<SeedSearch> FailingWithoutMutant(IEnumerable<SeedSearch> found, int threads)
    {
        var failing = new ConcurrentBag<SeedSearch>();
        var runs = found.GroupBy(static s => (s.DetectingSeed!.World, s.DetectingSeed.Seed)); // each search has found a seed
        Workers.Run(threads, runs.Select(run => new Action(() =>
        {
            if (Worlds.Find(run.Key.World)?.Run(run.Key.Seed, RunOptions.Default).Violation is not { } violation)
                return;
            foreach (var search in run)
            {
                Console.WriteLine($"FAIL {search.Mutation.Name}: {run.Key.World} 0x{run.Key.Seed:x} also fails without it ({violation.Invariant})");
                failing.Add(search);
            }
        })));
        return failing;
    }

    /// <summary>Yields seeds to try, each for the mutant with the fewest running attempts, so that no core is idle while work remains.</summary>
    private IEnumerable<Action> Work()
    {
        while (Next() is var (search, tried))
            yield return () => Try(search, tried);
    }

    private (SeedSearch Search, Attempt Tried)? Next()
    {
        lock (_gate)
        {
            _open.RemoveAll(static search => !search.HasMore);
            return _open.MinBy(static search => search.Running) is { } search ? (search, search.Begin()) : null;
        }
    }

    private void Try(SeedSearch search, Attempt tried)
    {
        var watch = Stopwatch.StartNew();
        _switch.Select(search.Mutation.Number, MaxUses);
        var result = Worlds.Find(tried.World)!.Run(tried.Seed, RunOptions.Default); // Run has validated the name
        var hits = _switch.Hits;
        _switch.Select(0, 0);
        lock (_gate)
        {
            search.End(tried, result, hits, watch.Elapsed);
            if (search.IsOver)
                Console.WriteLine(Describe(search));
        }
    }

    private static string Describe(SeedSearch search)
    {
        const int MaxDetailLength = 100;
        var worlds = string.Join(' ', search.Mutation.Worlds);
        var detail = $"{search.DetectingSeed?.World} 0x{search.DetectingSeed?.Seed:x}: {search.Violation?.Detail}".ReplaceLineEndings(" ");
        var what = search.Violation is { } violation
            ? $"{violation.Invariant,-12} {(detail.Length > MaxDetailLength ? detail[..MaxDetailLength] : detail)}"
            : $"NOT CAUGHT by {search.Searched} seeds of {worlds}, its code ran {search.Hits} times";
        return string.Create(CultureInfo.InvariantCulture,
            $"{(search.Violation is null ? "FAIL" : "ok"),-4} {search.Mutation.Name,-34} {search.Mutation.Rule,-22} "
            + $"{(search.WasKnown ? "known" : search.Searched),6} {search.Elapsed.TotalSeconds,6:f1}s  {what}");
    }
}
