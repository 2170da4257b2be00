namespace Mosaik.Simulation.Keeping;

/// <summary>The world <c>disks</c>: consensus cores with their real journals, on disks that are slow, fail and lose power.</summary>
internal sealed class DisksWorldKind : IWorld
{
    public string Name => "disks";

    public int Plan => 1;

    public string Summary => "1-7 consensus cores with journals; foundings among many, kills and power cuts of all, lost, damaged and copied disks";

    public RunResult Run(ulong seed, RunOptions options)
    {
        var loop = new EventLoop(seed, options);
        var world = new DisksWorld(loop);
        Violation? violation = null;
        try
        {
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
