namespace Mosaik.Simulation.Deployments;

/// <summary>The world <c>deployments/health</c>: the deployment simulation with a work queue and a <see cref="HealthOracle"/>.</summary>
internal sealed class HealthWorldKind : IWorld
{
    public string Name => "deployments/health";

    public int Plan => 1;

    public string Summary => "a healthy status implies that writes, current reads and jobs succeed; a start and a rolling update log no warning";

    public int SeedsAmongAll(int seeds) => Math.Min(seeds, Math.Max(5, seeds / 100));

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new DeploymentsWorld(seed, options) { LastingFault = seed };
        return world.Run(seed) with { Notes = world.Notes };
    }
}
