using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Peers.Messaging;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>Measures application processes that all make calls. The latency is that of the process with the highest p99.</summary>
/// <remarks>
/// The warm-up takes much longer than a round, so the processes serve all rounds and variants, and are idle in between. A side without
/// warm-up variants measures the first seconds of new processes instead.
/// </remarks>
internal class ApplicationSide(string name, IReadOnlyList<string> warmUpVariants) : IWorkloadSide
{
    private const double ColdStartSeconds = 10;

    private readonly List<NodeProcess> _nodes = [];
    private bool _isWarm;

    public string Name => name;

    public bool IsEncrypted => name is not ("postgres" or "sqlite");

    public int Processes { get; init; } = 3;

    public Func<NodeProcess> Launch { get; init; } = () => NodeProcess.Launch(name == "postgres" ? "postgres-replica" : "mosaik-replica", core: null);

    public string? UnavailableReason => Brokers.GetUnavailableReason(name);

    public async ValueTask StartAsync(RunPlan plan)
    {
        if (_nodes.Count > 0)
            return;
        var addresses = ClusterSide.FreeAddresses(Processes);
        _nodes.AddRange(addresses.Select(_ => Launch()));
        await Task.WhenAll(_nodes.Select((node, i) => node.StartAsync(new NodeStart(addresses[i], string.Join(' ', addresses), 0, 0) { Variant = plan.Variant })));
        await PrepareAsync(_nodes);
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        if (warmUpVariants.Count == 0)
            return await MeasureAsync(plan.Variant, ColdStartSeconds);
        if (!_isWarm)
            await JitWarmUp.RepeatUntilIdleAsync(RunAllVariantsAsync);
        _isWarm = true;
        return await CompleteAsync(_nodes, await MeasureAsync(plan.Variant, plan.Window.TotalSeconds));
    }

    // The JIT compilers of new processes keep working after the calls have ended, and would slow down the other system.
    public ValueTask StopAsync() => _isWarm ? default : new(CloseAsync());

    public async Task CloseAsync()
    {
        await Task.WhenAll(_nodes.Select(static node => node.DisposeAsync().AsTask()));
        _nodes.Clear();
        _isWarm = false;
    }

    /// <summary>Runs when new processes have started, before their warm-up.</summary>
    protected virtual Task PrepareAsync(IReadOnlyList<INode> nodes) => Task.CompletedTask;

    /// <summary>Runs after each warm round, and returns the sample to report.</summary>
    protected virtual Task<Sample> CompleteAsync(IReadOnlyList<INode> nodes, Sample sample) => Task.FromResult(sample);

    /// <summary>Returns the details of a sample, from the results of all processes.</summary>
    protected virtual IReadOnlyDictionary<string, double>? MergeDetails(IEnumerable<MeasureResult> results) => null;

    private async Task<Resources> RunAllVariantsAsync(MeasureRequest work)
    {
        var resources = new Resources();
        foreach (var variant in warmUpVariants)
            resources = resources.Plus((await MeasureAsync(variant, work.WindowSeconds / warmUpVariants.Count)).Resources);

        // Under load, a JIT compiler gets a tenth of the CPU time and needs several minutes. The calls therefore pause until it has caught up.
        await Task.WhenAll(_nodes.Select(static node => node.MeasureAsync(new MeasureRequest(WarmUpSeconds: 0.1, 0, 0))));
        return resources;
    }

    private async Task<Sample> MeasureAsync(string variant, double window)
    {
        var serverCpu = Brokers.CpuSeconds(name);
        var results = await Task.WhenAll(_nodes.Select(node => node.MeasureAsync(new MeasureRequest(0, window, 0) { Variant = variant })));
        var (operations, seconds) = (results.Sum(static result => result.Operations), results.Max(static result => result.Seconds));
        return new Sample(operations / seconds, "1/s", IsHigherBetter: true, operations, seconds)
        {
            Resources = results.Aggregate(new Resources(CpuSeconds: Brokers.CpuSeconds(name) - serverCpu), static (sum, result) => sum.Plus(result.Resources)),
            Latency = results.Select(static result => result.Latency).MaxBy(static latency => latency?.P99),
            Details = MergeDetails(results),
        };
    }
}
