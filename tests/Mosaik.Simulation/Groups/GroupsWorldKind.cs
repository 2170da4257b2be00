namespace Mosaik.Simulation.Groups;

/// <summary>
/// The simulation <c>groups</c>: full nodes replicate a journal in virtual time on the in-memory transport. In <c>groups/plain</c>, half of
/// the nodes send no extensions, like Rust members. In <c>groups/disks</c>, all nodes have a data directory and any number may crash.
/// In <c>groups/backlogs</c>, some commands take longer than a step may, so that the following commands and queries wait for the next step.
/// </summary>
internal sealed class GroupsWorldKind(bool isMixed = false, bool hasDisks = false, bool hasBacklogs = false) : IWorld
{
    public string Name => isMixed ? "groups/plain" : hasDisks ? "groups/disks" : hasBacklogs ? "groups/backlogs" : "groups";

    public int Plan => 3;

    public string Summary =>
        "3-7 whole nodes in 1-3 groups; calls, bonds, leaders, logs, tickets, restarts";

    /// <summary>Runs a fifth of the seeds, because each simulates a minute of up to seven nodes and costs about 0.3 s of CPU time.</summary>
    public int SeedsAmongAll(int seeds) => (seeds + 4) / 5;

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new GroupsWorld(seed, isMixed, options, hasDisks) { HasBacklogs = hasBacklogs };
        return world.Run(seed);
    }
}
