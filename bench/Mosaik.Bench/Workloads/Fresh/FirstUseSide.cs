using System.Diagnostics;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Fresh;

/// <summary>Our side of F1: the time from starting processes until the last of them has had its first use.</summary>
internal sealed class FirstUseSide(string use, int count) : IWorkloadSide
{
    private readonly List<NodeProcess> _nodes = [];

    public string Name => "mosaik";

    public bool IsEncrypted => true;

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask; // their start is what is measured

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var start = Stopwatch.GetTimestamp();
        for (var i = 0; i < count; i++)
            _nodes.Add(NodeProcess.Launch("fresh-node", core: null));
        await FreshNode.StartAllAsync(_nodes, use, maps: 1);
        var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        return new Sample(seconds, "s", IsHigherBetter: false, 1, seconds);
    }

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static n => n.DisposeAsync().AsTask()));
        _nodes.Clear();
    }
}
