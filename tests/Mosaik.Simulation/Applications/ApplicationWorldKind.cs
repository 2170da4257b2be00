namespace Mosaik.Simulation.Applications;

internal sealed class ApplicationWorldKind(bool hasDatabase = false) : IWorld
{
    public string Name => hasDatabase ? "application/database" : "application";

    public int Plan => 2;

    public string Summary => hasDatabase
        ? "the world application with a database: orders transfer money between tables, use a unique index and commit jobs"
        : "tables, outboxes, a queue and a state machine are restored and recovered, between deployments, migrations, full quotas and wrong clocks";

    public int SeedsAmongAll(int seeds) => hasDatabase ? (seeds + 49) / 50 : (seeds + 14) / 15;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new ApplicationWorld(seed, options, hasDatabase);
        return world.Run(seed) with { Notes = [.. world.Steps.Distinct()] };
    }
}
