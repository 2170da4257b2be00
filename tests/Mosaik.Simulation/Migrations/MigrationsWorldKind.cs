namespace Mosaik.Simulation.Migrations;

/// <summary>The world <c>migrations</c>.</summary>
internal sealed class MigrationsWorldKind : IWorld
{
    public string Name => "migrations";

    public int Plan => 1;

    public string Summary => "a map or a table is migrated and rolled back under writes, with partitions, crashes and mistyped sources";

    public int SeedsAmongAll(int seeds) => (seeds + 9) / 10;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new MigrationsWorld(seed, options);
        return world.Run(seed);
    }
}
