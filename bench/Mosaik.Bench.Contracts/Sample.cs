namespace Mosaik.Bench.Contracts;

/// <summary>The result of one system in one round of a benchmark.</summary>
/// <param name="Value">The measured value.</param>
/// <param name="Unit">The unit of the value.</param>
/// <param name="IsHigherBetter">Whether a higher value is better.</param>
/// <param name="Operations">How many operations were measured.</param>
/// <param name="Seconds">The duration of the measurement.</param>
public sealed record Sample(double Value, string Unit, bool IsHigherBetter, long Operations, double Seconds)
{
    /// <summary>The resource usage of all the system's processes during the measurement.</summary>
    public Resources Resources { get; init; } = new();

    /// <summary>Latencies, where the workload has any.</summary>
    public LatencySummary? Latency { get; init; }

    /// <summary>The percentage of application data lost. Any loss invalidates a throughput run.</summary>
    public double LossPercent { get; init; }

    /// <summary>Additional named results, which are reported but not compared. Null if there are none.</summary>
    public IReadOnlyDictionary<string, double>? Details { get; init; }
}

/// <summary>Latencies in microseconds.</summary>
public sealed record LatencySummary(double P50, double P90, double P99, double Max, long Samples)
{
    /// <summary>The 99.9th percentile, or null if there are too few samples.</summary>
    public double? P999 { get; init; }
}
