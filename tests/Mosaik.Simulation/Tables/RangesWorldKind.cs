namespace Mosaik.Simulation.Tables;

/// <summary>The world <c>ranges</c>.</summary>
internal sealed class RangesWorldKind : IWorld
{
    public string Name => "ranges";

    public int Plan => 1;

    public string Summary => "The world table, in which two releases with different keys also remove ranges and read parts of ranges";

    public int SeedsAmongAll(int seeds) => (seeds + 19) / 20;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new TableWorld(seed, options, hasRanges: true);
        return world.Run(seed);
    }
}
