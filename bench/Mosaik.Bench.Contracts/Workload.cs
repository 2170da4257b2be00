namespace Mosaik.Bench.Contracts;

/// <summary>Defines a benchmark in which Mosaik and the compared systems (peers) do the same work.</summary>
/// <param name="Id">For example Q1.</param>
/// <param name="Title">A one-line description.</param>
/// <param name="Metric">The compared metric, such as rate or time.</param>
/// <param name="Variants">All variants.</param>
/// <param name="Processes">The number of processes per system.</param>
/// <param name="Placements">The CPU placements to run. Targets apply only to the first, and a quick run uses only the first.</param>
public sealed record Workload(
    string Id, string Title, string Metric, IReadOnlyList<string> Variants, int Processes, IReadOnlyList<Placement> Placements)
{
    /// <summary>The variants of <c>--quick</c>.</summary>
    public IReadOnlyList<string> QuickVariants { get; init; } = Variants;

    /// <summary>Returns whether the benchmark can also run a variant that is not listed, such as another size.</summary>
    public Func<string, bool> AcceptsVariant { get; init; } = static _ => false;

    /// <summary>Whether the benchmark measures latency at a fixed send rate.</summary>
    public bool IsOpenLoop { get; init; }

    /// <summary>Creates Mosaik's side of the comparison for a variant.</summary>
    public required Func<string, IWorkloadSide> Ours { get; init; }

    /// <summary>Returns factories of the compared systems for a variant.</summary>
    public required Func<string, IReadOnlyList<Func<IWorkloadSide>>> Peers { get; init; }

    /// <summary>The targets for a variant and a peer.</summary>
    public required Func<string, string, Target?> Targets { get; init; }

    /// <summary>The targets for the 99th percentile, if it is compared in addition to the median.</summary>
    public Func<string, string, Target?>? TailTargets { get; init; }

    /// <summary>Stops the processes that serve all rounds, or is null if each round has its own processes.</summary>
    public Func<Task>? CloseSharedProcessesAsync { get; init; }

    /// <summary>Whether every round has to meet the targets, not only the median of the rounds.</summary>
    public bool ChecksWorstRound { get; init; }

    /// <summary>The name of the baseline measurement (floor) that is printed with every ratio.</summary>
    public string? Floor { get; init; }
}

/// <summary>The required and the stretch ratio of Mosaik to a compared system, oriented so that larger is better.</summary>
public sealed record Target(double Must, double? Stretch);
