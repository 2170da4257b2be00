namespace Mosaik.Simulation;

/// <summary>A variant shares most of its code with its main world, so <c>run all</c> gives it a tenth of that world's seeds.</summary>
internal sealed class VariantWorld(IWorld world) : IWorld
{
    public string Name => world.Name;

    public int Plan => world.Plan;

    public string Summary => world.Summary;

    public static IEnumerable<IWorld> Of(params IWorld[] worlds) => worlds.Select(static world => new VariantWorld(world));

    public int SeedsAmongAll(int seeds) => (world.SeedsAmongAll(seeds) + 9) / 10;

    public RunResult Run(ulong seed, RunOptions options) => world.Run(seed, options);
}
