using System.Globalization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>Benchmark Q3: measures one connection's throughput, with or without a flood of datagrams from <see cref="FloodSender"/>.</summary>
internal sealed class FloodSide(string name, FloodTarget target, Func<string, INodeRole> createRole) : IWorkloadSide
{
    private const int FullCount = 1_100_000;
    private const int WarmUpSeconds = 2;
    private const int WriteSize = 64 * 1024;
    private const double MegaByte = 1e6;

    private readonly List<INode> _nodes = [];

    public string Name => name;

    public bool IsEncrypted => true;

    public async ValueTask StartAsync(RunPlan plan)
    {
        var batches = (Bytes(Count(plan)) + Bytes(Rate(plan) * WarmUpSeconds)) / FloodSender.BatchBytes;
        var start = new NodeStart("", "", (int)batches, WriteSize) { Variant = target.ToString() };
        var ready = await StartAsync(plan, "quic-sink-among-strangers", start);
        start = start with { Address = ready.Address, Key = ready.Key };
        await StartAsync(plan, "quic-source", start);
        await StartAsync(plan, "quic-strangers", start);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        // Also warm up the code that handles the flood.
        await _nodes[^1].MeasureAsync(new MeasureRequest(0, WarmUpSeconds, Bytes(Rate(plan) * WarmUpSeconds)));
        await Task.WhenAll(_nodes.Select(n => n.MeasureAsync(new MeasureRequest(plan.WarmUp.TotalSeconds, 0, 0))));
        // Only the flood sender gets a byte limit, because each node applies it to its own count.
        var window = new MeasureRequest(0, (double)Count(plan) / Rate(plan), 0);
        var measured = await Task.WhenAll(
            _nodes[0].MeasureAsync(window), _nodes[1].MeasureAsync(window),
            _nodes[2].MeasureAsync(window with { MaxBytes = Bytes(Count(plan)) }));
        var (sink, source, flood) = (measured[0], measured[1], measured[2]);
        if (sink.Operations == 0)
            throw new InvalidDataException("nothing arrived during the measurement");
        return new Sample(sink.Operations / sink.Seconds / MegaByte, "MB/s", IsHigherBetter: true, sink.Operations, sink.Seconds)
        {
            Resources = plan.Processes == 1 ? sink.Resources : sink.Resources.Plus(source.Resources),
            // Both roles report additional results.
            Details = new Dictionary<string, double>([.. sink.Details!, .. flood.Details!], StringComparer.Ordinal),
        };
    }

    public async ValueTask StopAsync()
    {
        foreach (var node in Enumerable.Reverse(_nodes))
            await node.DisposeAsync();
        _nodes.Clear();
    }

    private static int Rate(RunPlan plan) => int.Parse(plan.Variant["rate=".Length..], CultureInfo.InvariantCulture);

    // A quick run sends only as many datagrams as fit in its window.
    private static int Count(RunPlan plan) =>
        plan.IsQuick ? Math.Min(FullCount, (int)(Rate(plan) * plan.Window.TotalSeconds)) : FullCount;

    private static long Bytes(int datagrams) => (long)datagrams * InitialDatagrams.Size;

    private async Task<NodeReady> StartAsync(RunPlan plan, string role, NodeStart start)
    {
        INode node = plan.Processes == 1 ? new LocalNode(createRole(role)) : NodeProcess.Launch(role, core: null);
        _nodes.Add(node);
        return await node.StartAsync(start);
    }
}
