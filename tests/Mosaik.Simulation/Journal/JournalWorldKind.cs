namespace Mosaik.Simulation.Journal;

/// <summary>The world <c>journal</c>: the files of one group, on a disk that loses power, fails and is read again.</summary>
/// <param name="hasRedoLog">Whether to run the <see cref="RedoWorld"/>, which has several groups.</param>
internal sealed class JournalWorldKind(bool hasRedoLog = false) : IWorld
{
    public string Name => hasRedoLog ? "journal/redo" : "journal";

    public int Plan => 1;

    public string Summary => hasRedoLog
        ? "the journals of several groups that share fsyncs, with a crash at every disk operation"
        : "the journal of a group on a disk with kills, power cuts, failed flushes and flipped bits";

    public int SeedsAmongAll(int seeds) => hasRedoLog ? 1 + (seeds / 1000) : seeds;

    public RunResult Run(ulong seed, RunOptions options)
    {
        var loop = new EventLoop(seed, options);
        Violation? violation = null;
        try
        {
            if (hasRedoLog)
                RedoWorld.Run(loop);
            else
                new JournalWorld(loop).Run();
        }
        catch (InvariantViolationException e)
        {
            violation = new Violation(e.Invariant, e.Detail, loop.Trace.Recent(12));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            violation = new Violation("EXCEPTION", e.ToString(), loop.Trace.Recent(12));
        }

        return new RunResult(seed, loop.Step, loop.Now, loop.Trace.Hash, loop.Faults, violation);
    }
}
