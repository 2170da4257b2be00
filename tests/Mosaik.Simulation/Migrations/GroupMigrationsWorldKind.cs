namespace Mosaik.Simulation.Migrations;

/// <summary>The world <c>group-migrations</c>.</summary>
internal sealed class GroupMigrationsWorldKind : IWorld
{
    public string Name => "group-migrations";

    public int Plan => 1;

    public string Summary => "a group is migrated and rolled back under commands, with a crash or partition of the converting node";

    public int SeedsAmongAll(int seeds) => (seeds + 9) / 10;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new GroupMigrationsWorld(seed, options);
        return world.Run(seed);
    }
}
