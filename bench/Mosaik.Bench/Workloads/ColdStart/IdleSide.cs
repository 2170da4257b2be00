using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>Benchmark F2: measures the mean CPU usage of three idle nodes that have each used a database and three queues.</summary>
internal sealed class IdleSide : IWorkloadSide
{
    public const string Unit = "% of a core";

    // The mean time between two announcements of a node.
    private const double WindowSeconds = 15;

    private readonly List<NodeProcess> _nodes = [];

    public string Name => "mosaik";

    public bool IsReusable => true;

    public bool IsEncrypted => true;

    public async ValueTask StartAsync(RunPlan plan)
    {
        for (var i = 0; i < 3; i++)
            _nodes.Add(NodeProcess.Launch("fresh-node", core: null));
        await ColdStartNode.StartAllAsync(_nodes, "services");

        // Tiered compilation recompiles a method after 30 and after 60 calls. Heartbeat code needs half a minute to get there.
        await MeasureAsync(JitWarmUp.RepeatTimeout.TotalSeconds);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var measured = await MeasureAsync(WindowSeconds);
        return new Sample(measured.Average(static m => 100 * m.Resources.CpuSeconds / m.Seconds), Unit, IsHigherBetter: false, _nodes.Count, WindowSeconds)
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
