using Mosaik.Bench.Contracts;
using Mosaik.Bench.Workloads.Groups;

namespace Mosaik.Bench.Workloads.ColdStart;

/// <summary>Defines benchmarks F1 (cold start) and F2 (idle CPU usage).</summary>
internal static class ColdStartWorkloads
{
    private const string Limit = "limit";

    public static IReadOnlyList<Workload> All { get; } = [F1(), F2()];

    public static INodeRole? CreateRole(string name) => name switch
    {
        "fresh-node" => new ColdStartNode(),
        _ => null,
    };

    private static Workload F1() => new(
        "F1", "time from process start to the first message or write", "time",
        ["datum,nodes=2", "write,nodes=1", "write,nodes=3", "majority,nodes=3"], 2, [Placement.Free])
    {
        Ours = static variant => new FirstUseSide(variant.Split(',')[0], variant[^1] - '0'),
        Peers = static variant => [() => new FixedLimit(Limit, variant switch { [.., '1'] => 0.7, [.., '2'] => 0.9, _ => 2 }, "s")],
        Targets = static (_, _) => new Target(1, 1.8),
    };

    private static Workload F2() => new(
        "F2", "CPU time of an idle node", "time", ["tables=20,queues=3"], 2, [Placement.Free])
    {
        Ours = static _ => new IdleSide(),
        Peers = static _ => [static () => new FixedLimit(Limit, 1, IdleSide.Unit)],
        Targets = static (_, _) => new Target(1, 1 / 0.3),
    };
}
