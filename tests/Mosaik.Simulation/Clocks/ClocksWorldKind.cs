namespace Mosaik.Simulation.Clocks;

/// <summary>The world <c>clocks</c>.</summary>
internal sealed class ClocksWorldKind : IWorld
{
    public string Name => "clocks";

    public int Plan => 1;

    public string Summary => "1 or 3 nodes with a table, a queue, a lock and a cache, while one clock or all clocks jump both ways";

    public int SeedsAmongAll(int seeds) => (seeds + 9) / 10;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new ClocksWorld(seed, options);
        return world.Run(seed);
    }
}
