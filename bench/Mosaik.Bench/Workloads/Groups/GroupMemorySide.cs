using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>
/// Mosaik's side of R6. One process applies many commands to a state machine with a large state, and a second process then fetches that
/// state. The result is the higher peak memory of the two, because every replica must be sized for both roles.
/// </summary>
internal sealed class GroupMemorySide(string variant) : IWorkloadSide
{
    private const long BatchSize = 500_000;
    private const double MegaByte = 1e6;

    private readonly (int Megabytes, long Commands) _plan = Parse(variant);
    private NodeProcess? _leader;
    private NodeProcess? _lateJoiner;

    public string Name => "mosaik";

    public bool IsEncrypted => true;

    /// <summary>The memory that each process may use: the state, plus half of it or 256 MB, whichever is more.</summary>
    public static double LimitOf(string variant)
    {
        var state = Parse(variant).Megabytes * 1.048576;
        return state + Math.Max(state / 2, 256);
    }

    public async ValueTask StartAsync(RunPlan plan)
    {
        var addresses = ClusterSide.FreeAddresses(2);
        _leader = NodeProcess.Launch("group-state", core: null);
        await _leader.StartAsync(new NodeStart(addresses[0], "", _plan.Megabytes, 0));
        _lateJoiner = NodeProcess.Launch("group-state-late", core: null);
        await _lateJoiner.StartAsync(new NodeStart(addresses[1], addresses[0], _plan.Megabytes, 0));
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var (done, seconds, resources) = (0L, 0.0, new Resources());
        for (var left = _plan.Commands; left > 0; left -= BatchSize)
        {
            var part = await _leader!.MeasureAsync(StateMember.Feed(Math.Min(left, BatchSize))); // set by StartAsync
            (done, seconds) = (part.Operations, seconds + part.Seconds);
            resources = part.Resources.Plus(resources) with { PeakResidentBytes = part.Resources.PeakResidentBytes };
        }

        var lateJoiner = await _lateJoiner!.MeasureAsync(StateMember.Feed(0)); // set by StartAsync
        var (source, receiver) = (resources.PeakResidentBytes / MegaByte, lateJoiner.Resources.PeakResidentBytes / MegaByte);
        return new Sample(Math.Max(source, receiver), "MB", IsHigherBetter: false, done, seconds)
        {
            Resources = resources,
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["commandsPerSecond"] = done / seconds,
                ["peakMBOfSource"] = source,
                ["peakMBOfLate"] = receiver,
                ["secondsOfLate"] = lateJoiner.Seconds,
            },
        };
    }

    public async ValueTask StopAsync()
    {
        foreach (var node in (NodeProcess?[])[_lateJoiner, _leader])
        {
            if (node is not null)
                await node.DisposeAsync();
        }
    }

    private static (int Megabytes, long Commands) Parse(string variant)
    {
        var parts = variant.Split(',', '=');
        return (int.Parse(parts[1], CultureInfo.InvariantCulture), long.Parse(parts[3], CultureInfo.InvariantCulture));
    }
}
