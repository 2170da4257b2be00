namespace Mosaik.Simulation.Outbox;

/// <summary>The outbox: its protocol on ideal logs, or complete nodes with disks.</summary>
internal sealed class OutboxWorldKind(bool hasNodes) : IWorld
{
    public string Name => hasNodes ? "outbox/nodes" : "outbox";

    public int Plan => 1;

    public string Summary => hasNodes
        ? "3 complete nodes commit jobs in a table for a small queue; restarts, power loss and partitions"
        : "forwarders overlap, stall and die between a table and a queue; retries, snapshots, a full queue, and restores of either side";

    public int SeedsAmongAll(int seeds) => hasNodes ? (seeds + 29) / 30 : seeds;

    public RunResult Run(ulong seed, RunOptions options)
    {
        if (!hasNodes)
            return new ForwardersWorld(seed, options).Run();
        using var world = new OutboxNodesWorld(seed, options);
        return world.Run(seed);
    }
}
