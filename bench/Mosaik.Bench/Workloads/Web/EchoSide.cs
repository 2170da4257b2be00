using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;

namespace Mosaik.Bench.Workloads.Web;

/// <summary>Measures calls between two Mosaik.Bench.Web processes for benchmark U1, with Mosaik's functions or with gRPC.</summary>
internal sealed class EchoSide(string name, string type, int callers) : IWorkloadSide
{
    private readonly List<NodeProcess> _nodes = [];
    private MeasureRequest? _measure;

    public string Name => name;

    public bool IsEncrypted => true;

    public bool IsReusable => true;

    public async ValueTask StartAsync(RunPlan plan)
    {
        _nodes.Add(WebSide.LaunchProcess($"{name}-{type}"));
        var server = await _nodes[0].StartAsync(new NodeStart(ClusterSide.FreeAddresses(1)[0], "", 0, 0));
        _nodes.Add(WebSide.LaunchProcess($"{name}-{type}"));
        await _nodes[1].StartAsync(new NodeStart(server.Address, server.Key, callers, 0));
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan) =>
        await MeasureAsync(_measure ??= await plan.PrepareAsync(async work => (await MeasureAsync(work)).Resources));

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
        _nodes.Clear();
        _measure = null;
    }

    private async Task<Sample> MeasureAsync(MeasureRequest measure)
    {
        var results = await Task.WhenAll(_nodes.Select(node => node.MeasureAsync(measure)));
        var (server, client) = (results[0], results[1]);
        return new Sample(client.Operations / client.Seconds, "1/s", IsHigherBetter: true, client.Operations, client.Seconds)
        {
            Resources = client.Resources.Plus(server.Resources),
            Latency = client.Latency,
        };
    }
}
