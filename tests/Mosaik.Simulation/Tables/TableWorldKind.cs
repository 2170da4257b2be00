namespace Mosaik.Simulation.Tables;

/// <summary>The world <c>table</c>.</summary>
internal sealed class TableWorldKind : IWorld
{
    public string Name => "table";

    public int Plan => 1;

    public string Summary => "3 complete nodes with disks run transactions and watchers on a table, through deployments, power loss and partitions";

    public int SeedsAmongAll(int seeds) => (seeds + 1) / 2;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new TableWorld(seed, options);
        return world.Run(seed);
    }
}
