namespace Mosaik.Simulation.Collections.Splits;

/// <summary>The world <c>collections/splits</c>: a collection whose network is partitioned repeatedly while all members write.</summary>
internal sealed class SplitsWorldKind : IWorld
{
    public string Name => "collections/splits";

    public int Plan => 3;

    public string Summary => "3-6 nodes write on all sides of repeated partitions, crash and restart; merges must match a causal model";

    /// <summary>A seed simulates complete nodes for about a minute.</summary>
    public int SeedsAmongAll(int seeds) => (seeds + 2) / 3;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new SplitsWorld(seed, options);
        return world.Run(seed);
    }
}
