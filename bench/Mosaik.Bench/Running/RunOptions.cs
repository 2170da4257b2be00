using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Running;

/// <summary>The options of the <c>run</c> and <c>floors</c> commands.</summary>
internal sealed record RunOptions(bool IsQuick, int Rounds, IReadOnlyList<Placement>? Placements, int? Processes, string? Output)
{
    private static readonly TimeSpan QuickWarmUp = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan QuickWindow = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan FullWarmUp = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan FullWindow = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan FullOpenLoopWarmUp = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan FullOpenLoopWindow = TimeSpan.FromSeconds(10);

    public bool RepeatsNoisyRounds { get; init; } = true;

    /// <summary>Whether a <see cref="IWorkloadSide.IsReusable">reusable</see> side serves all rounds of a variant, so that it warms up only once.</summary>
    public bool KeepsProcesses { get; init; }

    /// <summary>The duration of a throughput measurement, or null for the default.</summary>
    public TimeSpan? ChosenWindow { get; init; }

    /// <summary>The total time budget for repeating noisy rounds.</summary>
    public TimeSpan RepeatBudget => !RepeatsNoisyRounds ? TimeSpan.Zero : IsQuick ? TimeSpan.FromSeconds(20) : TimeSpan.MaxValue;

    /// <summary>The names of the compared systems to run. Empty means all.</summary>
    public IReadOnlyList<string> Peers { get; init; } = [];

    /// <summary>The build of an earlier release that replaces the compared systems, or null.</summary>
    public string? Release { get; init; }

    /// <summary>The variants to run. Empty means all, or the quick variants in a quick run.</summary>
    public IReadOnlyList<string> Variants { get; init; } = [];

    /// <summary>Whether the baseline measurements (floors) run first. They take almost a minute.</summary>
    public bool HasFloors { get; init; } = true;

    public TimeSpan WarmUp => IsQuick ? QuickWarmUp : FullWarmUp;

    /// <summary>Fixed-rate latency benchmarks run longer than throughput benchmarks, to capture tail latency.</summary>
    public TimeSpan OpenLoopWarmUp => IsQuick ? QuickWarmUp : FullOpenLoopWarmUp;

    public TimeSpan OpenLoopWindow => IsQuick ? QuickWindow : FullOpenLoopWindow;

    public TimeSpan Window => ChosenWindow ?? (IsQuick ? QuickWindow : FullWindow);
}
