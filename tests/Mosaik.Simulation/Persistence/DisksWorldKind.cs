namespace Mosaik.Simulation.Persistence;

/// <summary>The world <c>disks</c>: consensus cores with their real journals, on disks that are slow, fail and lose power.</summary>
/// <param name="variant">With <c>voters</c>, members stop gracefully, change the voter count, and have zones. With <c>memory</c>, some have no disk.</param>
internal sealed class DisksWorldKind(string? variant = null) : IWorld
{
    public string Name => variant is null ? "disks" : $"disks/{variant}";

    public int Plan => 1;

    public string Summary => "1-7 consensus cores with journals; foundings among many, kills and power cuts of all, lost, damaged and copied disks";

    public RunResult Run(ulong seed, RunOptions options)
    {
        var loop = new EventLoop(seed, options);
        var world = new DisksWorld(loop, changesVoters: variant is not null);
        Violation? violation = null;
        try
        {
            if (variant is "memory")
                world.RunWithoutDisks();
            else if (variant is "voters")
                world.RunVoterChanges();
            else
                world.Run();
        }
        catch (InvariantViolationException e)
        {
            violation = new Violation(e.Invariant, $"{e.Detail}\n{world}", loop.Trace.Recent(20));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            violation = new Violation("EXCEPTION", $"{e}\n{world}", loop.Trace.Recent(20));
        }

        return new RunResult(seed, loop.Step, loop.Now, loop.Trace.Hash, loop.Faults, violation) { Notes = [world.Plan.ToString()] };
    }
}
