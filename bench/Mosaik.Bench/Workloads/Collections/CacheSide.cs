using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>
/// Measures a cache in benchmark W3. All processes run the same role, and the last one generates the load. The reported CPU time covers all
/// of them and the Redis server.
/// </summary>
internal sealed class CacheSide(string name, string role, int processes) : IWorkloadSide
{
    private readonly List<NodeProcess> _nodes = [];
    private MeasureRequest? _measure;

    public string Name => name;

    public bool IsReusable => true;

    public bool IsEncrypted => name == "mosaik";

    public string? UnavailableReason { get; init; }

    public async ValueTask StartAsync(RunPlan plan)
    {
        var addresses = ClusterSide.FreeAddresses(processes);
        foreach (var address in addresses)
        {
            _nodes.Add(NodeProcess.Launch(role, core: null));
            await _nodes[^1].StartAsync(new NodeStart(address, string.Join(' ', addresses), 0, 0) { Variant = plan.Variant });
        }
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var measure = _measure ??= await plan.PrepareAsync(async work => (await _nodes[^1].MeasureAsync(work)).Resources);
        var before = ExternalCpuSeconds();
        var measured = await _nodes[^1].MeasureAsync(measure);
        var resources = measured.Resources.Plus(new Resources(CpuSeconds: ExternalCpuSeconds() - before));
        return new Sample(measured.Operations / measured.Seconds, "1/s", true, measured.Operations, measured.Seconds) { Resources = resources };
    }

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
        _nodes.Clear();
        _measure = null;
    }

    private double ExternalCpuSeconds() => Brokers.CpuSeconds("redis-server") + _nodes[..^1].Sum(static node => node.Process.TotalProcessorTime.TotalSeconds);
}
