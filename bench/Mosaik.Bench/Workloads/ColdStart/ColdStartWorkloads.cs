using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Groups;
using Mosaik.Bench.Workloads.Transport;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>Defines benchmarks F1 and Q6 (cold start) and F2 (idle CPU usage).</summary>
internal static class ColdStartWorkloads
{
    private const string Limit = "limit", OneMap = "nodes=4,maps=1", ManyMaps = "nodes=2,maps=200";

    public static IReadOnlyList<Workload> All { get; } = [Q6(), F1(), F2()];

    public static INodeRole? CreateRole(string name) => name switch
    {
        "fresh-node" => new ColdStartNode(),
        "quic-fresh-sink" => new ColdStartSink(),
        _ => null,
    };

    private static Workload Q6() => new(
        "Q6", "300 MiB over one stream between two processes that have just started", "rate", ["mib=300"], 2, [Placement.Free])
    {
        Ours = static _ => new ColdStartTransferSide(),
        Peers = static _ => [static () => new QuinnSide(ColdStartSink.Mebibytes)],
        Targets = static (_, _) => new Target(0.7, 1),
    };

    private static Workload F1() => new(
        "F1", "time from process start to the first message or write", "time",
        ["datum,nodes=2", "write,nodes=1", "write,nodes=3", "majority,nodes=3", "stored,maps=1000,nodes=3"], 2, [Placement.Free])
    {
        Ours = static variant => new FirstUseSide(variant.Split(',')[0], variant[^1] - '0'),
        Peers = static variant => [() => new FixedLimit(Limit, variant switch { ['s', ..] => 10, [.., '1'] => 0.7, [.., '2'] => 0.9, _ => 2 }, "s")],
        Targets = static (_, _) => new Target(1, 1.8),
    };

    private static Workload F2() => new(
        "F2", "CPU time of an idle node", "time", [OneMap, ManyMaps, "nodes=3,tables=20,queues=20"], 2, [Placement.Free])
    {
        Ours = static variant => variant switch { OneMap => new IdleSide(4, "write", 1), ManyMaps => new(2, "write", 200), _ => new(3, "services", 20) },
        Peers = static variant => [() => new FixedLimit(Limit, variant switch { OneMap => 0.8, ManyMaps => 1.5, _ => 1 }, IdleSide.Unit)],
        Targets = static (_, _) => new Target(1, 2),
    };
}
