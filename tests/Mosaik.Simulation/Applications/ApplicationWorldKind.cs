namespace Mosaik.Simulation.Applications;

internal sealed class ApplicationWorldKind : IWorld
{
    public string Name => "application";

    public int Plan => 2;

    public string Summary => "tables, outboxes, a queue and a state machine are restored and recovered, between deployments, migrations, full quotas and wrong clocks";

    public int SeedsAmongAll(int seeds) => (seeds + 14) / 15;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new ApplicationWorld(seed, options);
        return world.Run(seed) with { Notes = [.. world.Steps.Distinct()] };
    }
}
