namespace Mosaik.Simulation.Collections;

/// <summary>
/// The world <c>collections</c>: whole nodes that share a collection, in virtual time on the in-memory transport.
/// </summary>
/// <param name="variant">
/// <c>collections/founding</c> injects faults while four voters bootstrap. In <c>collections/plain</c>, half of the nodes behave like Rust
/// nodes. In <c>collections/disks</c>, all have a data directory and crash together.
/// </param>
internal sealed class CollectionsWorldKind(CollectionsVariant variant = CollectionsVariant.Any) : IWorld
{
    public string Name => variant switch
    {
        CollectionsVariant.Founding => "collections/founding",
        CollectionsVariant.Plain => "collections/plain",
        CollectionsVariant.Disks => "collections/disks",
        _ => "collections",
    };

    public int Plan => 1;

    public string Summary =>
        "4-6 whole nodes that share a collection of any kind; writes, comparisons, snapshots, late members, restarts";

    /// <summary>A seed simulates full nodes for a minute, which takes a quarter of a second of CPU time.</summary>
    public int SeedsAmongAll(int seeds) => (seeds + 2) / 3;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new CollectionsWorld(seed, options, variant);
        return world.Run(seed);
    }
}
