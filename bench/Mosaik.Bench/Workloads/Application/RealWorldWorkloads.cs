using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Bench.Workloads.Web;

namespace Mosaik.Bench.Workloads.Application;

/// <summary>Defines benchmarks P2 and P3: the throughput and the memory of the RealWorld sample.</summary>
internal static class RealWorldWorkloads
{
    private const string Mix = "reads=90,callers=48";

    public static IEnumerable<Workload> Create()
    {
        var (mosaik, postgres) = (CreateSide("mosaik"), CreateSide("postgres"));
        yield return new("P2", "three replicas of RealWorld, over HTTP", "rate", [Mix], 3, [Placement.Free])
        {
            Ours = _ => mosaik,
            Peers = _ => [() => postgres],
            Targets = static (_, _) => new Target(3, 10),
            CloseSharedProcessesAsync = () => Task.WhenAll(mosaik.CloseAsync(), postgres.CloseAsync()),
        };
        yield return new("P3", "RealWorld's use of the memory quota of a 512 MiB container", "memory", ["articles=100000"], 1, [Placement.Free])
        {
            Ours = static _ => new QuotaSide(),
            Peers = static _ => [static () => new FixedLimit("quota", 238, "MiB")],
            Targets = static (_, _) => new Target(1, null),
        };

        static ApplicationSide CreateSide(string name) => new(name, [Mix]) { Launch = () => WebSide.LaunchProcess($"{name}-blog") };
    }

    /// <summary>Fills one replica under the container's heap limit of 384 MiB, and then serves the requests of P2.</summary>
    private sealed class QuotaSide : IWorkloadSide
    {
        public string Name => "mosaik";

        public bool IsEncrypted => false;

        public ValueTask StartAsync(RunPlan plan) => default;

        public async ValueTask<Sample> RunAsync(RunPlan plan)
        {
            await using var node = NodeProcess.LaunchProject("Mosaik.Bench.Web", "mosaik-blog", ("DOTNET_GCHeapHardLimit", "0x18000000"));
            var address = ClusterSide.FreeAddresses(1)[0];
            await node.StartAsync(new NodeStart(address, address, Concurrency: 100_000, 0));
            var result = await node.MeasureAsync(new MeasureRequest(0, plan.Window.TotalSeconds, 0));
            var usedBytes = result.Details!["mosaik.quota.used"]; // the role reports its gauges
            return new Sample(usedBytes / (1 << 20), "MiB", IsHigherBetter: false, result.Operations, result.Seconds) { Resources = result.Resources, Details = result.Details };
        }

        public ValueTask StopAsync() => default;
    }
}
