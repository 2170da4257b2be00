using System.Diagnostics;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>Benchmark F1: measures the time from launching processes until all of them have completed their first operation.</summary>
internal sealed class FirstUseSide(string operation, int count) : IWorkloadSide
{
    private readonly List<NodeProcess> _nodes = [];

    public string Name => "mosaik";

    public bool IsEncrypted => true;

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask; // startup is part of the measurement

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var start = Stopwatch.GetTimestamp();
        for (var i = 0; i < count; i++)
            _nodes.Add(NodeProcess.Launch("fresh-node", core: null));
        await ColdStartNode.StartAllAsync(_nodes, operation);
        var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        return new Sample(seconds, "s", IsHigherBetter: false, 1, seconds);
    }

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static n => n.DisposeAsync().AsTask()));
        _nodes.Clear();
    }
}
