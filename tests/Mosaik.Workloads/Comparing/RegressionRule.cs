namespace Mosaik.Workloads.Comparing;

internal enum Metric
{
    Successes,
    Median,
    P99,
}

/// <summary>The values of a metric on the release and on the candidate.</summary>
internal readonly record struct Figures(double Before, double After);

/// <summary>Decides whether a traffic has regressed.</summary>
internal static class RegressionRule
{
    /// <summary>The number of network seeds on which a regression must show.</summary>
    public const int Confirmations = 6;

    /// <summary>
    /// Measures latencies over the same number of fastest calls on both sides. A library would otherwise look faster by failing its slow calls.
    /// </summary>
    public static Figures Measure(Metric metric, TrafficOutcome before, TrafficOutcome after)
    {
        if (metric == Metric.Successes)
            return new(before.Successes, after.Successes);
        var calls = Math.Min(before.Successes, after.Successes);
        var quantile = metric == Metric.Median ? 0.5 : 0.99;
        return new(before.GetQuantile(quantile, calls), after.GetQuantile(quantile, calls));
    }

    public static bool IsWorse(Metric metric, Figures figures, double roundTripMs) =>
        metric == Metric.Successes ? figures.After < 0.98 * figures.Before : figures.After > (1.5 * figures.Before) + (2 * roundTripMs);

    /// <summary>
    /// Returns the medians of a regression that shows on the first network seed and on five of the next six, or else null. It reads only as many
    /// runs as it needs.
    /// </summary>
    public static Figures? Confirm(Metric metric, double roundTripMs, Func<int, Figures> measureOnNetworkSeed)
    {
        var worse = new List<Figures>();
        for (var seed = 0; worse.Count < Confirmations; seed++)
        {
            var figures = measureOnNetworkSeed(seed);
            if (IsWorse(metric, figures, roundTripMs))
                worse.Add(figures);
            else if (seed == 0 || seed > worse.Count)
                return null;
        }

        return new(GetMedian(static figures => figures.Before), GetMedian(static figures => figures.After));

        double GetMedian(Func<Figures, double> select) => worse.Select(select).Order().ElementAt(Confirmations / 2);
    }
}
