namespace Mosaik.Simulation.Mutants;

/// <summary>
/// Searches for a seed that detects one mutant: first the known seed, then consecutive seeds. Attempts may run in parallel, but the caller
/// must serialize access to this object.
/// </summary>
internal sealed class SeedSearch(Mutation mutation, KnownSeed? known, int seeds, ulong from)
{
    /// <summary>The attempt number of the known seed. Other attempts are numbered from 0.</summary>
    private const int Known = -1;

    private int _next = known is null ? 0 : Known;
    private Detection? _detection;

    public Mutation Mutation => mutation;

    /// <summary>The seed that detected the mutant, or null.</summary>
    public KnownSeed? DetectingSeed => _detection?.Seed;

    /// <summary>Whether the known seed detected the mutant.</summary>
    public bool WasKnown => _detection?.Number == Known;

    /// <summary>How many seeds are being tried.</summary>
    public int Running { get; private set; }

    /// <summary>The expected duration; unbounded unless a seed is known.</summary>
    public int ExpectedMilliseconds => known?.Milliseconds ?? int.MaxValue;

    /// <summary>Whether another seed is to be tried.</summary>
    public bool HasMore => _detection is null && _next < seeds;

    /// <summary>Whether the search has finished, with or without detecting the mutant.</summary>
    public bool IsOver => !HasMore && Running == 0;

    /// <summary>The number of seeds searched, up to and including the detecting seed.</summary>
    public int Searched => (_detection?.Number ?? _next - 1) + 1;

    /// <summary>The total duration of all attempts.</summary>
    public TimeSpan Elapsed { get; private set; }

    /// <summary>How often the changed code ran.</summary>
    public long Hits { get; private set; }

    /// <summary>The violation that the mutant caused, or null.</summary>
    public Violation? Violation => _detection?.Violation;

    /// <summary>The next seed to try.</summary>
    public Attempt Begin()
    {
        Running++;
        var number = _next++;
        return number == Known
            ? new Attempt(number, known!.World, known.Seed) // attempt Known requires a known seed
            : new Attempt(number, mutation.Worlds[number % mutation.Worlds.Count], from + mutation.From + (ulong)number);
    }

    /// <summary>
    /// Records the result of an attempt. If several detect the mutant, the lowest attempt number wins, regardless of completion order.
    /// </summary>
    public void End(Attempt attempt, RunResult result, long hits, TimeSpan took)
    {
        Running--;
        Elapsed += took;
        Hits += hits;
        if (result.Violation is { } violation && attempt.Number < (_detection?.Number ?? int.MaxValue))
            _detection = new Detection(attempt.Number, new KnownSeed(attempt.World, attempt.Seed, (int)took.TotalMilliseconds), violation);
    }

    private sealed record Detection(int Number, KnownSeed Seed, Violation Violation);
}

/// <summary>A seed that is tried.</summary>
/// <param name="Number">Its place in the order of the search.</param>
/// <param name="World">The name of the simulation.</param>
/// <param name="Seed">The seed.</param>
internal sealed record Attempt(int Number, string World, ulong Seed);
