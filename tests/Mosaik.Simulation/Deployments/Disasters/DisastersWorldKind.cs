namespace Mosaik.Simulation.Deployments.Disasters;

/// <summary>The world <c>deployments/disasters</c>: the operations and faults that can cost a service its quorum or give it a second history.</summary>
internal sealed class DisastersWorldKind : IWorld
{
    public string Name => "deployments/disasters";

    public int Plan => 1;

    public string Summary => "tables, queues and locks with and without disks; lost and unmounted volumes, firewalls, pauses, second bootstraps and recoveries";

    public int SeedsAmongAll(int seeds) => (seeds + 2) / 3;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new DisastersWorld(seed, options);
        return world.Run(seed) with { Notes = world.Notes };
    }
}
