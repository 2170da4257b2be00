using System.Globalization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>Defines benchmark P6: how long the replicas of a table with two indexes need to become ready, compared with PostgreSQL and two standbys.</summary>
internal static class RestartWorkload
{
    public static Workload Create()
    {
        string[] variants = ["rows=300000", "rows=3000000"];
        RestartSide mosaik = new MosaikRestartSide(), postgres = new PostgresRestartSide();
        return new("P6", "replicas of a table with two indexes restart, or start empty", "time", variants, 3, [Placement.Free])
        {
            AcceptsVariant = static variant => variant.Split('=', ',') is ["rows", var rows, .. var rest] && rest is [] or ["single"]
                && int.TryParse(rows, NumberStyles.None, CultureInfo.InvariantCulture, out var count) && count > 0,
            Ours = _ => mosaik,
            Peers = _ => [() => postgres],
            Targets = static (_, _) => null,
            CloseSharedProcessesAsync = () => Task.WhenAll(mosaik.CloseAsync(), postgres.CloseAsync()),
        };
    }
}
