using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>Benchmark F2: measures the mean CPU usage of idle nodes that have each written once to every shared map.</summary>
/// <param name="count">The number of nodes.</param>
/// <param name="operation">The first operation of each <see cref="ColdStartNode"/>.</param>
/// <param name="maps">The number of maps, or of tables and of queues.</param>
internal sealed class IdleSide(int count, string operation, int maps) : IWorkloadSide
{
    public const string Unit = "% of a core";

    // The mean time between two announcements of a node.
    private const double WindowSeconds = 15;

    private readonly List<NodeProcess> _nodes = [];

    public string Name => "mosaik";

    public bool IsEncrypted => true;

    public async ValueTask StartAsync(RunPlan plan)
    {
        for (var i = 0; i < count; i++)
            _nodes.Add(NodeProcess.Launch("fresh-node", core: null));
        await ColdStartNode.StartAllAsync(_nodes, operation, maps);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        // Tiered compilation recompiles a method after 30 and after 60 calls. Heartbeat code needs half a minute to get there.
        await MeasureAsync(JitWarmUp.RepeatTimeout.TotalSeconds);
        var measured = await MeasureAsync(WindowSeconds);
        return new Sample(measured.Average(static m => 100 * m.Resources.CpuSeconds / m.Seconds), Unit, IsHigherBetter: false, count, WindowSeconds)
        {
            Resources = measured.Aggregate(new Resources(), static (sum, m) => sum.Plus(m.Resources)),
            Details = new Dictionary<string, double>(StringComparer.Ordinal)
            {
                ["compilerPercent"] = measured.Average(static m => 100 * m.Resources.CompilerSeconds / m.Seconds),
            },
        };
    }

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static n => n.DisposeAsync().AsTask()));
        _nodes.Clear();
    }

    private Task<MeasureResult[]> MeasureAsync(double seconds) => Task.WhenAll(_nodes.Select(n => n.MeasureAsync(new MeasureRequest(0, seconds, 0))));
}
