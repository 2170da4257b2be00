using System.Net;
using System.Net.Sockets;

namespace Mosaik.Bench.Contracts.Consensus;

/// <summary>Measures a cluster of identical members, which run either in separate processes or all in this one.</summary>
public sealed class ClusterSide(
    string name, string role, string variant, int nodes, string metric, Func<string, INodeRole> createRole) : IWorkloadSide
{
    private readonly List<INode> _nodes = [];
    private bool _isWarm;

    public string Name => name;

    public bool IsReusable => true;

    public bool IsEncrypted { get; init; }

    public string? UnavailableReason { get; init; }

    /// <summary>Whether the warm-up lasts until the JIT compiler has finished in all processes, for which a few seconds may not be enough.</summary>
    public bool HasLongWarmUp { get; init; }

    public async ValueTask StartAsync(RunPlan plan)
    {
        ArgumentNullException.ThrowIfNull(plan);
        var addresses = FreeAddresses(nodes);
        for (var i = 0; i < nodes; i++)
        {
            // Other workloads reserve core 0 for the load generator. Here every member is both load generator and server.
            int? core = plan.Placement == Placement.Pinned ? Math.Min(i, 1) : null;
            _nodes.Add(plan.Processes == 1 ? new LocalNode(createRole(role)) : NodeProcess.Launch(role, core));
        }

        var starts = _nodes.Select((node, i) => node.StartAsync(
            new NodeStart(addresses[i], string.Join(' ', addresses), 1, 0) { Variant = variant }));
        await Task.WhenAll(starts);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        ArgumentNullException.ThrowIfNull(plan);
        await MeasureAllAsync(new MeasureRequest(plan.WarmUp.TotalSeconds, 0, 0));
        if (_isWarm)
            await MeasureAllAsync(new MeasureRequest(0, WindowSeconds: 0.2, 0)); // resumes the load
        else if (HasLongWarmUp)
            await JitWarmUp.RepeatUntilIdleAsync(async work => (await MeasureAllAsync(work)).Select(static m => m.Resources).Aggregate(static (a, b) => a.Plus(b)));
        _isWarm = true;
        var measured = await MeasureAllAsync(new MeasureRequest(0, plan.Window.TotalSeconds, 0) { PausesAfterwards = true });
        var leader = measured.MaxBy(static m => m.Operations)!; // there is at least one node
        if (leader.Operations == 0)
            throw new InvalidDataException("nothing was committed during the measurement");
        var isTime = metric == "us";
        if (isTime && leader.Latency is null)
            throw new InvalidDataException("no latencies were measured");
        // Latency was checked for null above.
        var value = isTime ? leader.Latency!.P50 : leader.Operations / leader.Seconds;
        return new Sample(value, metric, !isTime, leader.Operations, leader.Seconds)
        {
            // Nodes that share a process each report the whole process's usage.
            Resources = plan.Processes == 1 ? measured[0].Resources
                : measured.Select(static m => m.Resources).Aggregate(static (a, b) => a.Plus(b)),
            Latency = leader.Latency,
        };
    }

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static n => n.DisposeAsync().AsTask()));
        _nodes.Clear();
        _isWarm = false;
    }

    /// <summary>Returns loopback endpoints that are currently free for both TCP and UDP.</summary>
    public static string[] FreeAddresses(int count)
    {
        var sockets = new List<Socket>();
        try
        {
            var addresses = new string[count];
            for (var i = 0; i < count; i++)
            {
                var tcp = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
                sockets.Add(tcp);
                tcp.Bind(new IPEndPoint(IPAddress.Loopback, 0));
                var udp = new Socket(AddressFamily.InterNetwork, SocketType.Dgram, ProtocolType.Udp);
                sockets.Add(udp);
                udp.Bind(tcp.LocalEndPoint!); // bound above
                addresses[i] = $"{tcp.LocalEndPoint}";
            }

            return addresses;
        }
        finally
        {
            sockets.ForEach(static s => s.Dispose());
        }
    }

    private Task<MeasureResult[]> MeasureAllAsync(MeasureRequest measure) =>
        Task.WhenAll(_nodes.Select(n => n.MeasureAsync(measure)));
}
