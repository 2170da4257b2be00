namespace Mosaik.Simulation.Deployments;

/// <summary>The world <c>deployments</c>: a service with data directories is updated, scaled and reconfigured while clients write.</summary>
internal sealed class DeploymentsWorldKind : IWorld
{
    public string Name => "deployments";

    public int Plan => 1;

    public string Summary => "whole nodes with disks; rolling updates, blue/green, scaling, changes of Replicas, rollbacks, crashes and partitions";

    public int SeedsAmongAll(int seeds) => (seeds + 2) / 3;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new DeploymentsWorld(seed, options);
        return world.Run(seed) with { Notes = world.Notes };
    }
}
