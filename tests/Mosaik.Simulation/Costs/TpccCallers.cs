using Mosaik.Bench.Workloads.Tpcc.Wholesale;

namespace Mosaik.Simulation.Costs;

/// <summary>
/// Runs the benchmark that is derived from TPC-C, at a twentieth of its size. An operation is one read-write transaction, together with the
/// read-only transactions of the mix before it.
/// </summary>
internal static class TpccCallers
{
    public static Caller Open(MeteredCluster cluster)
    {
        // All terminals draw from one sequence, so they run the same transactions in whatever order their calls complete.
        var (scale, random, replicas) = (new Scale(Divisor: 20), new Random(1), cluster.Nodes.ConvertAll(Company.Open));
        var terminals = replicas.ConvertAll(replica => new Terminal(replica, scale, random, cluster.Time, () => cluster.FunctionRuns++));
        var loading = new Population(replicas[0], scale, cluster.Time.GetUtcNow().UtcDateTime).LoadAsync();
        return async (caller, count) =>
        {
            await loading;
            while (count > 0)
                count -= await terminals[caller % terminals.Count].CallAsync() == Outcome.Read ? 0 : 1;
        };
    }
}
