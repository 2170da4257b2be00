namespace Mosaik.Simulation.Collections.Releases;

/// <summary>The world <c>collections/releases</c>: the value type of a stored map changes between releases.</summary>
internal sealed class ReleasesWorldKind : IWorld
{
    public string Name => "collections/releases";

    public int Plan => 1;

    public string Summary => "3 complete nodes with disks restart with compatible and incompatible value types, among crashes and partitions";

    public int SeedsAmongAll(int seeds) => (seeds + 1) / 2;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new ReleasesWorld(seed, options);
        return world.Run(seed);
    }
}
