namespace Mosaik.Simulation.Collections.Splits;

/// <summary>The world <c>collections/splits</c>: a collection whose network is divided again and again while everybody writes.</summary>
internal sealed class SplitsWorldKind : IWorld
{
    public string Name => "collections/splits";

    public int Plan => 2;

    public string Summary => "3-6 whole nodes that write in two or three parts of a divided network; no uncontested write may be lost";

    /// <summary>A seed is a minute or two of whole nodes.</summary>
    public int SeedsAmongAll(int seeds) => (seeds + 2) / 3;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new SplitsWorld(seed, options);
        return world.Run(seed);
    }
}
