using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>
/// Benchmark C3: a joining node fetches a map from the existing members, optionally while the leader performs 5,000 writes per second.
/// </summary>
internal sealed class CatchUpSide(string name, int entries, int sources, bool hasWrites) : IWorkloadSide
{
    private const int WritesPerSecond = 5000;

    /// <summary>A key of 8 to 10 bytes, a value of 100, and their lengths.</summary>
    private const int EntryBytes = 112;

    private const double MegaByte = 1e6;
    private CollectionNodes? _nodes;
    private int _warmUpLoads;

    public string Name => name;

    public bool IsReusable => IsWarm;

    public bool IsEncrypted => true;

    /// <summary>Whether the joining node fetches the map twice beforehand, to warm up the JIT.</summary>
    public bool IsWarm { get; init; }

    public async ValueTask StartAsync(RunPlan plan) => _nodes = await CollectionNodes.StartAsync(sources, entries, hasLateJoiner: true);

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var (leader, lateJoiner) = (_nodes!.Leader, _nodes.Last); // set by StartAsync
        for (; IsWarm && _warmUpLoads < 2; _warmUpLoads++)
            await lateJoiner.MeasureAsync(CollectionMember.Load);
        var before = hasWrites ? await leader.MeasureAsync(CollectionMember.Write(2, WritesPerSecond)) : MeasureResult.Empty;
        var catchUp = lateJoiner.MeasureAsync(CollectionMember.Load);
        var duringCatchUp = new List<MeasureResult>();
        while (hasWrites && !catchUp.IsCompleted)
            duringCatchUp.Add(await leader.MeasureAsync(CollectionMember.Write(0.25, WritesPerSecond)));
        var measured = await catchUp;
        if (measured.Operations < entries)
            throw new InvalidDataException($"{measured.Operations} of {entries} entries have arrived");
        var leaderPeak = duringCatchUp.Select(static m => m.Resources.PeakResidentBytes).DefaultIfEmpty().Max();
        return new Sample(
            measured.Operations * EntryBytes / measured.Seconds / MegaByte, "MB/s", true, measured.Operations, measured.Seconds)
        {
            Resources = measured.Resources,
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["fetchMBPerSecond"] = measured.Operations * EntryBytes / FetchSecondsOf(measured) / MegaByte,
                ["writesPerSecondBefore"] = RateOf([before]),
                ["writesPerSecondMeanwhile"] = RateOf(duringCatchUp),
                ["p99UsBefore"] = before.Latency?.P99 ?? 0,
                ["p99UsMeanwhile"] = duringCatchUp.Select(static m => m.Latency?.P99 ?? 0).DefaultIfEmpty().Max(),
                ["peakMBOfLeader"] = leaderPeak / MegaByte,
                ["peakMBOfLate"] = measured.Resources.PeakResidentBytes / MegaByte,
            },
        };
    }

    public async ValueTask StopAsync()
    {
        if (_nodes is not null)
            await _nodes.DisposeAsync();
    }

    private static double FetchSecondsOf(MeasureResult lateJoiner) =>
        lateJoiner.Details?.GetValueOrDefault(CollectionMember.FetchSeconds) is > 0 and var seconds ? seconds : lateJoiner.Seconds;

    private static double RateOf(List<MeasureResult> measured) =>
        measured.Count == 0 ? 0 : measured.Sum(static m => m.Operations) / Math.Max(measured.Sum(static m => m.Seconds), 1e-9);
}
