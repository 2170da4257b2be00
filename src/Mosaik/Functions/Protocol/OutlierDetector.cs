namespace Mosaik.Functions.Protocol;

/// <summary>Finds the handlers that fail, hang or are slow (docs/protocol/functions.md#outliers).</summary>
/// <remarks>
/// Every verdict compares a handler with the others, and is reconsidered at each review. Invalid requests, short deadlines and an outage of a
/// shared dependency affect all handlers alike, and therefore exclude none.
/// </remarks>
internal sealed class OutlierDetector(List<HandlerRoute> routes)
{
    /// <summary>A difference counts only if it exceeds this many standard deviations.</summary>
    private const double Significance = 3;

    private const double MinExcessFailures = 1.5, MinExcessFailureRate = 0.05;
    private const int MinSamples = 4;

    /// <summary>The durations of a handler are outdated after this many calls to other handlers.</summary>
    private const int MaxIdleAttempts = 1000;

    private static readonly double SlowMargin = Math.Log(3), LongLevel = RouteHealth.ToLevel(TimeSpan.FromMilliseconds(200));
    private static readonly TimeSpan MinSilence = TimeSpan.FromSeconds(1);

    private double _lowestLevel = double.MaxValue;
    private (long FirstAttempt, int Count) _exploration;

    /// <summary>The level above which a duration is slow, compared with the fastest handler.</summary>
    public double SlowLevel { get; private set; } = double.MaxValue;

    /// <summary>A handler that should get the next call, because the preferred handlers may be slow and nothing is known about the others.</summary>
    public HandlerRoute? Unexplored { get; private set; }

    public void OnExplored()
    {
        Unexplored = null;
        _exploration.Count++;
    }

    public void Review(TimeSpan usualDuration, bool lacksCapacity, TimeSpan now, long attempts)
    {
        var (failureRates, usedCount, variances, measuredCount, candidateCount) = (0.0, 0, 0.0, 0, 0);
        HandlerRoute? fastest = null;
        foreach (var route in routes)
        {
            var health = route.Health;
            health.Fade(now, attempts);
            if (!route.IsAvailable || health.IsEjected)
                continue;
            candidateCount++;
            if (health.Calls > 0)
                (failureRates, usedCount) = (failureRates + health.FailureRate, usedCount + 1);
            if (health.Samples < MinSamples)
                continue;
            (variances, measuredCount) = (variances + health.LevelVariance, measuredCount + 1);
            fastest = fastest is null || health.Level < fastest.Health.Level ? route : fastest;
        }

        SlowLevel = (fastest?.Health.Level + SlowMargin) ?? double.MaxValue;
        foreach (var route in routes)
        {
            if (!route.IsAvailable)
                continue;
            var health = route.Health;
            var isCounted = !health.IsEjected && health.Calls > 0;
            var othersCount = usedCount - (isCounted ? 1 : 0);
            var othersRate = othersCount == 0 ? 0 : Math.Clamp((failureRates - (isCounted ? health.FailureRate : 0)) / othersCount, 0, 1);
            candidateCount -= health.IsEjected ? 0 : 1;
            var failsMore = candidateCount > 0 && FailsMoreOften(health, othersRate);
            var isSlow = fastest is not null && health.Samples >= MinSamples
                && health.Level - SlowLevel > Significance * Math.Sqrt(variances / measuredCount * ((1 / health.Samples) + (1 / fastest.Health.Samples)));
            health.Judge(failsMore, isSlow, health.HasBeenSilent(MinSilence + (2 * usualDuration), now), routes.Count, now, attempts);
            candidateCount += health.IsEjected ? 0 : 1;
            health.ScheduleProbe(lacksCapacity, now, attempts);
        }

        Unexplored = fastest is null ? null : FindUnexplored(fastest, attempts);
    }

    private static bool FailsMoreOften(RouteHealth health, double othersRate)
    {
        var expected = othersRate * health.Calls;
        return health.Failures - expected
            > Math.Max(MinExcessFailures + (Significance * Math.Sqrt(expected * (1 - othersRate))), MinExcessFailureRate * health.Calls);
    }

    /// <summary>Distant handlers get no calls, so a few calls must measure one of them if the near handlers take long or have slowed down.</summary>
    private HandlerRoute? FindUnexplored(HandlerRoute fastest, long attempts)
    {
        var level = fastest.Health.Level;
        _lowestLevel = Math.Min(_lowestLevel, level);
        if (attempts - _exploration.FirstAttempt > MaxIdleAttempts)
            _exploration = (attempts, 0);

        // The number of calls is limited, because a call that fails or returns a typed error measures nothing.
        if (level < Math.Min(LongLevel, _lowestLevel + SlowMargin) || _exploration.Count >= 2 * MinSamples)
            return null;
        HandlerRoute? best = null;
        foreach (var route in routes)
        {
            var health = route.Health;
            var isDistant = (route.IsInOtherZone && !fastest.IsInOtherZone) || route.Rtt > RoutingCore.GetNearLimit(fastest.Rtt);
            if (!isDistant || !route.IsAvailable || health.IsEjected || RouteHealth.ToLevel(route.Rtt) + SlowMargin > level)
                continue;
            if (attempts - route.LastAttempt > MaxIdleAttempts)
                health.ForgetDurations();
            if (health.Samples >= MinSamples || route.Running > 0)
                return null;
            if (best is null || (-health.Samples, route.Rtt).CompareTo((-best.Health.Samples, best.Rtt)) < 0)
                best = route;
        }

        return best;
    }
}
