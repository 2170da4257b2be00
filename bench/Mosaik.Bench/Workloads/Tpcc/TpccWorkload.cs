using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Tpcc;

/// <summary>Defines benchmarks P4 and P5: a workload derived from TPC-C, compared with stored functions in PostgreSQL with two standbys.</summary>
internal static class TpccWorkload
{
    private const string Many = "terminals=48", Few = "terminals=3", Small = "terminals=48,small";

    public static Workload Create()
    {
        TpccSide mosaik = CreateSide("mosaik", Many, Few), postgres = CreateSide("postgres", Many, Few);
        TpccSide smallMosaik = CreateSide("mosaik", Small), smallPostgres = CreateSide("postgres", Small);
        return new("P4", "derived from TPC-C: one warehouse on three replicas with disks, all calling", "rate", [Many, Few, Small], 3, [Placement.Free])
        {
            QuickVariants = [Many, Few],
            Ours = variant => variant == Small ? smallMosaik : mosaik,
            Peers = variant => [() => variant == Small ? smallPostgres : postgres],
            Targets = static (variant, _) => variant switch { Many => new Target(1.3, 5), Few => new Target(0.8, 2), _ => null },
            CloseSharedProcessesAsync = () => Task.WhenAll(mosaik.CloseAsync(), postgres.CloseAsync(), smallMosaik.CloseAsync(), smallPostgres.CloseAsync()),
        };
    }

    public static Workload CreateWithFourWarehouses()
    {
        TpccSide mosaik = CreateSide("mosaik", TpccReplica.FourWarehouses), postgres = CreateSide("postgres", TpccReplica.FourWarehouses);
        return new("P5", "like P4, with four warehouses of a quarter of the size", "rate", [TpccReplica.FourWarehouses], 3, [Placement.Free])
        {
            Ours = _ => mosaik,
            Peers = _ => [() => postgres],
            Targets = static (_, _) => new Target(1.5, null),
            CloseSharedProcessesAsync = () => Task.WhenAll(mosaik.CloseAsync(), postgres.CloseAsync()),
        };
    }

    private static TpccSide CreateSide(string name, params string[] variants) => new(name, variants) { Launch = () => NodeProcess.Launch($"{name}-tpcc", core: null) };
}
