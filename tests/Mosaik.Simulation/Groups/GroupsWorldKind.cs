namespace Mosaik.Simulation.Groups;

/// <summary>
/// The world <c>groups</c>: whole nodes that replicate a journal, in virtual time on the in-memory transport. In
/// <c>groups/plain</c> half of them send no extensions, as Rust members; in <c>groups/disks</c> all have a data directory, and any
/// number of them may crash.
/// </summary>
internal sealed class GroupsWorldKind(bool isMixed = false, bool hasDisks = false) : IWorld
{
    public string Name => isMixed ? "groups/plain" : hasDisks ? "groups/disks" : "groups";

    public int Plan => 3;

    public string Summary =>
        "3-7 whole nodes in 1-3 groups; calls, bonds, leaders, logs, tickets, restarts";

    /// <summary>A seed is a minute of up to seven nodes, a third of a second of computing.</summary>
    public int SeedsAmongAll(int seeds) => (seeds + 4) / 5;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new GroupsWorld(seed, isMixed, options, hasDisks);
        return world.Run(seed);
    }
}
