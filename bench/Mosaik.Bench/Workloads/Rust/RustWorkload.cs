using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Rust;

/// <summary>Defines benchmark V1, which runs the same steps on new processes of Mosaik and of Rust mosaik 0.4.</summary>
internal static class RustWorkload
{
    public static Workload Create() => new("V1", "four new processes beside Rust mosaik: the first 2,000 commands, and further figures", "rate", ["nodes=4"], 4, [Placement.Free])
    {
        Ours = static _ => new ProbeSide(isRust: false),
        Peers = static _ => [static () => new ProbeSide(isRust: true)],
        Targets = static (_, _) => new Target(0.7, 1),
    };
}
