namespace Mosaik.Simulation.Caching;

/// <summary>The world <c>cache</c>: complete nodes that share a cache through partitions, slow links and crashes.</summary>
internal sealed class CacheWorldKind : IWorld
{
    public string Name => "cache";

    public int Plan => 1;

    public string Summary => "3-5 complete nodes write, remove and read a cache through partitions, slow links and crashes";

    /// <summary>A seed moves tens of megabytes.</summary>
    public int SeedsAmongAll(int seeds) => (seeds + 9) / 10;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new CacheWorld(seed, options);
        return world.Run(seed);
    }
}
