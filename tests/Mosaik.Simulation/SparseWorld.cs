namespace Mosaik.Simulation;

/// <summary>Runs a world whose members without a vote bond only with the voters, although its groups are small enough for a full mesh.</summary>
internal sealed class SparseWorld(IWorld world) : IWorld
{
    public string Name => $"{world.Name}/sparse";

    public int Plan => world.Plan;

    public string Summary => $"{world.Name}, with standbys that have no bonds with each other";

    public int SeedsAmongAll(int seeds) => (world.SeedsAmongAll(seeds) + 19) / 20;

    public RunResult Run(ulong seed, RunOptions options) => world.Run(seed, options with { IsSparse = true });
}
