namespace Mosaik.Simulation.Jobs;

/// <summary>The work queue: its cores on an ideal log, or complete nodes with disks.</summary>
internal sealed class JobsWorldKind(bool hasNodes) : IWorld
{
    public string Name => hasNodes ? "jobs/nodes" : "jobs";

    public int Plan => 3;

    public string Summary => hasNodes
        ? "whole nodes with disks share a work queue; crashes, power loss, partitions, stalls, clock jumps and deployments"
        : "the cores of a work queue on an ideal log; retries, snapshots, crashes, partitions, stalls, clock jumps and deployments";

    public int SeedsAmongAll(int seeds) => hasNodes ? (seeds + 9) / 10 : seeds;

    public RunResult Run(ulong seed, RunOptions options)
    {
        if (!hasNodes)
            return new CoresWorld(seed, options).Run();
        using var world = new NodesWorld(seed, options);
        return world.Run(seed);
    }
}
