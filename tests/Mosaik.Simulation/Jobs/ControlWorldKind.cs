namespace Mosaik.Simulation.Jobs;

/// <summary>Job control and liveness on the cores of a work queue.</summary>
internal sealed class ControlWorldKind : IWorld
{
    public string Name => "jobs/control";

    public int Plan => 1;

    public string Summary => "the cores of a work queue against a reference model; cancellation, replacement, pauses, subscriptions, an outbox and liveness";

    public int SeedsAmongAll(int seeds) => (seeds + 3) / 4;

    public RunResult Run(ulong seed, RunOptions options) => new ControlWorld(seed, options).Run();
}
