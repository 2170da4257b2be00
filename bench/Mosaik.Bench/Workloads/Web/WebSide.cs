using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Web;

/// <summary>Runs three web servers, and optionally their clients, as Mosaik.Bench.Web processes, and sums their throughput.</summary>
/// <param name="server">The role of the servers.</param>
/// <param name="load">The role of the clients, or null if the servers generate the load.</param>
/// <param name="count">The number of clients or callers.</param>
/// <param name="usesRedis">Whether the servers use Redis instead of Mosaik.</param>
internal sealed class WebSide(string server, string? load, int count, bool usesRedis) : IWorkloadSide
{
    private const string Program = "Mosaik.Bench.Web";

    private readonly List<NodeProcess> _nodes = [];

    public string Name => usesRedis ? "redis" : "mosaik";

    public bool IsEncrypted => !usesRedis;

    public string? UnavailableReason => usesRedis ? Brokers.GetUnavailableReason("redis") : null;

    public async ValueTask StartAsync(RunPlan plan)
    {
        var addresses = ClusterSide.FreeAddresses(3);
        var start = new NodeStart("", string.Join(' ', addresses), count, 0) { Variant = usesRedis ? $"127.0.0.1:{Brokers.RedisPort}" : "" };
        await Task.WhenAll(addresses.Select(address => Launch(server).StartAsync(start with { Address = address })));
        if (load is not null)
            await Launch(load).StartAsync(start);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var measure = await plan.PrepareAsync(async work => (await MeasureAllAsync(work)).Aggregate(new Resources(), static (sum, m) => sum.Plus(m.Resources)));
        var before = Brokers.CpuSeconds("redis-server");
        var measured = await MeasureAllAsync(measure);
        var broker = new Resources(CpuSeconds: Brokers.CpuSeconds("redis-server") - before);
        var operations = measured.Sum(static m => m.Operations);
        return operations == 0
            ? throw new InvalidDataException("nothing was done during the measurement")
            : new Sample(measured.Sum(static m => m.Operations / m.Seconds), "1/s", IsHigherBetter: true, operations, measure.WindowSeconds)
            {
                Resources = measured.Aggregate(broker, static (sum, m) => sum.Plus(m.Resources)),
            };
    }

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
        _nodes.Clear();
    }

    public static NodeProcess LaunchProcess(string role) => NodeProcess.LaunchProject(Program, role);

    private NodeProcess Launch(string role)
    {
        _nodes.Add(LaunchProcess(role));
        return _nodes[^1];
    }

    private Task<MeasureResult[]> MeasureAllAsync(MeasureRequest measure) => Task.WhenAll(_nodes.Select(node => node.MeasureAsync(measure)));
}
