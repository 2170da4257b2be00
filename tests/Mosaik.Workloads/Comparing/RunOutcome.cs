namespace Mosaik.Workloads.Comparing;

/// <summary>The outcome of a workload on one library and one network seed.</summary>
/// <param name="Traffic">The outcome of each traffic. A run with a fault has none.</param>
/// <param name="Error">A wrong result or an unexpected exception, or null.</param>
/// <param name="RecoveryMs">The time to recover in a run with a fault.</param>
internal sealed record RunOutcome(IReadOnlyList<TrafficOutcome> Traffic, string? Error, double RecoveryMs = 0);

/// <summary>The outcome of one traffic.</summary>
/// <param name="LatenciesMs">The latencies of the successful calls, in ascending order.</param>
/// <param name="Results">A digest of the answers and the final state. Null means that failed calls make them incomparable.</param>
/// <param name="FirstError">The message of the first failed call, or null.</param>
internal sealed record TrafficOutcome(IReadOnlyList<double> LatenciesMs, string? Results, string? FirstError)
{
    public int Successes => LatenciesMs.Count;

    /// <summary>Returns a quantile of the fastest calls.</summary>
    public double GetQuantile(double quantile, int calls) => calls == 0 ? 0 : LatenciesMs[(int)Math.Ceiling(quantile * calls) - 1];

    public override string ToString() =>
        $"{Successes} succeed, median {GetQuantile(0.5, Successes)} ms, p99 {GetQuantile(0.99, Successes)} ms; {Results ?? FirstError}";
}
