using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>Defines benchmark P6: how long the replicas of a table with two indexes need to become ready, compared with PostgreSQL and two standbys.</summary>
internal static class RestartWorkload
{
    public static Workload Create()
    {
        // The table grows from one variant to the next. An empty replica comes first, so that the other variants need no further copy.
        string[] variants = ["restart,rows=300000", "empty,rows=3000000", "restart,rows=3000000", "killed,rows=3000000"];
        RestartSide mosaik = new MosaikRestartSide(), postgres = new PostgresRestartSide();
        return new("P6", "replicas of a table with two indexes restart, or start empty", "time", variants, 3, [Placement.Free])
        {
            Ours = _ => mosaik,
            Peers = _ => [() => postgres],
            Targets = static (_, _) => null,
            CloseSharedProcessesAsync = () => Task.WhenAll(mosaik.CloseAsync(), postgres.CloseAsync()),
        };
    }
}
