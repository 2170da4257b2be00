namespace Mosaik.Simulation;

/// <summary>One kind of simulation. Its runs are deterministic functions of their seeds.</summary>
internal interface IWorld
{
    /// <summary>The name on the command line.</summary>
    string Name { get; }

    /// <summary>The version of the plan. It changes whenever the same seed would produce a different run.</summary>
    int Plan { get; }

    /// <summary>One line about what is simulated.</summary>
    string Summary { get; }

    /// <summary>The number of seeds that this world runs in <c>run all</c>. Expensive worlds run fewer than <paramref name="seeds"/>.</summary>
    int SeedsAmongAll(int seeds) => seeds;

    /// <summary>Runs one seed to completion, to its first violation, or to the step limit.</summary>
    RunResult Run(ulong seed, RunOptions options);
}

/// <summary>The step limit and the log of a run.</summary>
/// <param name="Until">Stop before this step; null = to the end.</param>
/// <param name="Log">Every event as a line; null = none.</param>
internal sealed record RunOptions(long? Until = null, TextWriter? Log = null)
{
    /// <summary>No step limit and no log.</summary>
    public static RunOptions Default { get; } = new();

    /// <summary>Whether members without a vote omit their bonds with each other in groups of any size.</summary>
    public bool IsSparse { get; init; }
}

/// <summary>The result of a run.</summary>
/// <param name="Seed">The seed.</param>
/// <param name="Steps">Events handled.</param>
/// <param name="VirtualTime">The elapsed virtual time.</param>
/// <param name="TraceHash">The fingerprint of everything that happened.</param>
/// <param name="Faults">The counts of injected faults.</param>
/// <param name="Violation">The first broken invariant; null = none.</param>
internal sealed record RunResult(
    ulong Seed, long Steps, TimeSpan VirtualTime, ulong TraceHash, FaultCounters Faults, Violation? Violation)
{
    /// <summary>Human-readable measurements.</summary>
    public IReadOnlyList<string> Notes { get; init; } = [];
}

/// <summary>A broken invariant.</summary>
/// <param name="Invariant">Its name: a few words that say what has to hold.</param>
/// <param name="Detail">The actual and the expected behavior.</param>
/// <param name="Recent">The last events, oldest first.</param>
internal sealed record Violation(string Invariant, string Detail, IReadOnlyList<string> Recent);

/// <summary>Ends a run at the moment an invariant breaks.</summary>
internal sealed class InvariantViolationException(string invariant, string detail) : Exception(invariant + ": " + detail)
{
    /// <summary>The name of the invariant.</summary>
    public string Invariant { get; } = invariant;

    /// <summary>The actual and the expected behavior.</summary>
    public string Detail { get; } = detail;
}
