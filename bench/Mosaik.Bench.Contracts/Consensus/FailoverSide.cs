using System.Diagnostics;

namespace Mosaik.Bench.Contracts.Consensus;

/// <summary>Measures failover (benchmarks R4 and R7): repeatedly kills the leader and times the first commit under a new leader.</summary>
public abstract class FailoverSide(string name) : IWorkloadSide
{
    private const int Kills = 10;
    private const int QuickKills = 2;

    // A random delay before each kill prevents the kills from synchronizing with the heartbeats.
    private static readonly TimeSpan MaxKillDelay = TimeSpan.FromMilliseconds(200);

    public string Name => name;

    public bool IsEncrypted { get; init; }

    public string? UnavailableReason { get; init; }

    /// <summary>Whether the leader is frozen instead of killed, like a host that loses power.</summary>
    public bool FreezesLeader { get; init; }

    /// <summary>Whether the result is the median pause instead of the longest.</summary>
    public bool ReportsMedian { get; init; }

    public abstract ValueTask StartAsync(RunPlan plan);

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        ArgumentNullException.ThrowIfNull(plan);
        var gaps = new List<double>();
        var start = Stopwatch.GetTimestamp();
        for (var kills = plan.IsQuick ? QuickKills : Kills; gaps.Count < kills;)
        {
            await Task.Delay(MaxKillDelay * Random.Shared.NextDouble());
            gaps.Add((await KillLeaderAsync()).TotalMilliseconds);
            await RestoreAsync();
        }

        gaps.Sort();
        var (median, longest) = ((gaps[(gaps.Count - 1) / 2] + gaps[gaps.Count / 2]) / 2, gaps[^1]);
        // With so few samples, the maximum serves as the 99th percentile.
        return new Sample(ReportsMedian ? median : longest, "ms", IsHigherBetter: false, gaps.Count, Stopwatch.GetElapsedTime(start).TotalSeconds)
        {
            Latency = new LatencySummary(median * 1000, longest * 1000, longest * 1000, longest * 1000, gaps.Count),
        };
    }

    public abstract ValueTask StopAsync();

    /// <summary>Kills or freezes the leader's process.</summary>
    protected void Fail(Process leader)
    {
        ArgumentNullException.ThrowIfNull(leader);
        if (FreezesLeader)
            Signals.Freeze(leader);
        else
            leader.Kill();
    }

    /// <summary>Kills the leader while clients write to the other members.</summary>
    /// <returns>The time from the kill to the first commit under another leader, as its client sees it.</returns>
    protected abstract Task<TimeSpan> KillLeaderAsync();

    /// <summary>Restarts the killed member, and waits until it has rejoined the cluster.</summary>
    protected abstract Task RestoreAsync();
}
