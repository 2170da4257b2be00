using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>Benchmark F2: measures the mean CPU usage of idle nodes that have each written once to every shared map.</summary>
/// <param name="name">The name shown in the results.</param>
/// <param name="count">The number of nodes.</param>
/// <param name="maps">The number of maps.</param>
/// <param name="spins">Whether thread pool threads spin before they sleep, which is the runtime's default.</param>
internal sealed class IdleSide(string name, int count, int maps, bool spins) : IWorkloadSide
{
    public const string Unit = "% of a core";

    // Tiered compilation recompiles a method after 30 and after 60 calls. Heartbeat code needs half a minute to get there.
    private const double SettleSeconds = 50;

    // The mean time between two announcements of a node.
    private const double WindowSeconds = 15;

    private readonly List<NodeProcess> _nodes = [];

    public string Name => name;

    public bool IsEncrypted => true;

    public async ValueTask StartAsync(RunPlan plan)
    {
        for (var i = 0; i < count; i++)
            _nodes.Add(NodeProcess.Launch("fresh-node", core: null, spins ? [] : [("DOTNET_ThreadPool_UnfairSemaphoreSpinLimit", "0")]));
        await ColdStartNode.StartAllAsync(_nodes, "write", maps);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        await MeasureAsync(SettleSeconds);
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
