namespace Mosaik.Simulation.Groups.Calm;

/// <summary>The simulation <c>groups/calm</c>: how groups with default settings bootstrap, and how they behave while idle.</summary>
internal sealed class CalmWorldKind : IWorld
{
    public string Name => "groups/calm";

    public int Plan => 1;

    public string Summary => "1-5 whole nodes begin 1-3 maps with late answers and splits; newcomers, rare writes and troubles while they rest";

    /// <summary>Runs a fifth of the seeds, because each simulates a minute of full, mostly idle nodes.</summary>
    public int SeedsAmongAll(int seeds) => (seeds + 4) / 5;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new CalmWorld(seed, options);
        return world.Run(seed);
    }
}
