using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Fresh;

/// <summary>A side of F2: the mean processor time of nodes that share maps, each of which they have written to once.</summary>
/// <param name="name">What it is.</param>
/// <param name="count">How many nodes.</param>
/// <param name="maps">How many maps.</param>
/// <param name="spins">Whether threads of the pool spin before they sleep, as they do unless a program says otherwise.</param>
internal sealed class IdleSide(string name, int count, int maps, bool spins) : IWorkloadSide
{
    public const string Unit = "% of a core";

    // A method is compiled anew after 30 calls and after 60, which takes pulses half a minute.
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
        await FreshNode.StartAllAsync(_nodes, "write", maps);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        await MeasureAsync(SettleSeconds);
        var measured = await MeasureAsync(WindowSeconds);
        return new Sample(measured.Average(static m => 100 * m.Resources.CpuSeconds / m.Seconds), Unit, IsHigherBetter: false, count, WindowSeconds)
        {
            Resources = measured.Aggregate(new Resources(), static (sum, m) => sum.Plus(m.Resources)),
            Figures = new Dictionary<string, double>(StringComparer.Ordinal)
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

    private Task<NodeMeasured[]> MeasureAsync(double seconds) => Task.WhenAll(_nodes.Select(n => n.MeasureAsync(new NodeMeasure(0, seconds, 0))));
}
