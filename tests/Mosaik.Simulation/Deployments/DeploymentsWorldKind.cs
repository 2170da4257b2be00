namespace Mosaik.Simulation.Deployments;

/// <summary>The world <c>deployments</c>: a service with data directories is updated, scaled and reconfigured while clients write.</summary>
internal sealed class DeploymentsWorldKind(bool stopsOnlyHolder = false) : IWorld
{
    public string Name => stopsOnlyHolder ? "deployments/stopped-holder" : "deployments";

    public int Plan => 1;

    public string Summary => stopsOnlyHolder
        ? "the only pod that stores a closed map is stopped while another pod opens it"
        : "whole nodes with disks; rolling updates, blue/green, scaling, changes of Replicas, rollbacks, crashes and partitions";

    public int SeedsAmongAll(int seeds) => stopsOnlyHolder ? 5 : (seeds + 2) / 3;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new DeploymentsWorld(seed, options) { StopsOnlyHolder = stopsOnlyHolder };
        return world.Run(seed) with { Notes = world.Notes };
    }
}
