using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Selection;

/// <summary>A world that runs scripts of <see cref="SelectionWorld"/>. Its seeds vary the members' disks, zones and ids.</summary>
internal sealed class SelectionWorldKind(string name, string summary, Action<SelectionWorld> script) : IWorld
{
    // A script takes a few hundred steps, unless membership changes undo each other.
    private const int MaxSteps = 5000;

    public static IWorld Choices { get; } = new SelectionWorldKind(
        "raft/selection", "the choice of voters at the bootstrap, in a resize, after a recovery and in reductions of mixed voter sets", static world => world.Run());

    public static IWorld SilentVoter { get; } = new SelectionWorldKind(
        "raft/silent-voter", "a graceful stop while the crash of another voter is still undetected", static world => world.StopBesideSilentVoter());

    public static IWorld CutOffVoter { get; } = new SelectionWorldKind(
        "raft/cut-off-voter", "a graceful stop of a voter that is cut off, beside a crashed voter", static world => world.StopWhileCutOff());

    public static IWorld PartlyConnectedVoter { get; } = new SelectionWorldKind(
        "raft/partly-connected-voter", "a graceful stop of a voter that reaches its leader but no quorum", static world => world.StopWhilePartlyConnected());

    public string Name => name;

    public int Plan => 1;

    public string Summary => summary;

    public RunResult Run(ulong seed, RunOptions options)
    {
        var (world, trace, steps) = (new SelectionWorld(seed), new EventTrace(), 0L);
        world.Cluster.Trace = line =>
        {
            trace.Add(++steps, TimeSpan.Zero, 0, line, 0, default);
            options.Log?.WriteLine(line);
            if (steps > MaxSteps)
                throw new ClusterException("The voter set keeps changing.");
        };
        Violation? violation = null;
        try
        {
            script(world);
        }
        catch (InvariantViolationException error)
        {
            violation = new(error.Invariant, error.Detail, []);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            violation = new(error is ClusterException ? "the group settles consistently" : "EXCEPTION", error.ToString(), []);
        }

        return new(seed, steps, TimeSpan.Zero, trace.Hash, new FaultCounters(), violation);
    }
}
