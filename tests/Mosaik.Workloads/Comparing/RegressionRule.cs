namespace Mosaik.Workloads.Comparing;

internal enum Metric
{
    Successes,
    Median,
    P99,
    Recovery,
}

/// <summary>The values of a metric on the release and on the candidate.</summary>
internal readonly record struct Figures(double Before, double After);

/// <summary>Decides whether a traffic has regressed.</summary>
internal static class RegressionRule
{
    /// <summary>The number of network seeds on which a regression must show.</summary>
    public const int Confirmations = 6;

    /// <summary>The number of network seeds on which a suspicious recovery is measured.</summary>
    private const int RecoveryRuns = 10;

    /// <summary>The time by which chance can delay a recovery, through the phases of election timeouts, backoff and probes.</summary>
    private const double RecoveryJitterMs = 2000;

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

    public static bool IsWorse(Metric metric, Figures figures, double roundTripMs) => metric == Metric.Successes
        ? figures.After < 0.98 * figures.Before
        : figures.After > (1.5 * figures.Before) + (2 * roundTripMs) + (metric == Metric.Recovery ? RecoveryJitterMs : 0);

    /// <summary>
    /// Returns the medians of a regression that shows on the first network seed and on five of the next six, or else null. It reads only as many
    /// runs as it needs. A recovery has a rule of its own.
    /// </summary>
    public static Figures? Confirm(Metric metric, double roundTripMs, Func<int, Figures> measureOnNetworkSeed)
    {
        if (metric == Metric.Recovery)
            return ConfirmRecovery(roundTripMs, measureOnNetworkSeed);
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

    /// <summary>
    /// Returns the release's slowest recovery and the candidate's median, if that median is worse and one of the first two network seeds shows a
    /// difference. Chance decides a recovery, so even a serious regression spares some runs, and two runs of one library can differ tenfold.
    /// </summary>
    private static Figures? ConfirmRecovery(double roundTripMs, Func<int, Figures> measureOnNetworkSeed)
    {
        var runs = Enumerable.Range(0, RecoveryRuns).Select(measureOnNetworkSeed);
        if (!runs.Take(2).Any(run => IsWorse(Metric.Recovery, run, roundTripMs)))
            return null;
        var all = runs.ToList();
        var figures = new Figures(all.Max(static run => run.Before), all.Select(static run => run.After).Order().ElementAt(RecoveryRuns / 2));
        return IsWorse(Metric.Recovery, figures, roundTripMs) ? figures : null;
    }
}
