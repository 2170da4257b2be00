namespace Mosaik.Groups.Protocol.Journal;

/// <summary>Something that blocks on the disk. A core asks for it, and its owner runs it where that does no harm.</summary>
internal sealed class DiskJob(Action body)
{
    /// <summary>What it threw.</summary>
    public Exception? Error { get; private set; }

    /// <summary>Set by the owner of the core, between two inputs, when <see cref="Run"/> has returned.</summary>
    public bool IsDone { get; set; }

    /// <summary>Does it; never throws.</summary>
    public void Run()
    {
        try
        {
            body();
        }
        catch (Exception error)
        {
            Error = error; // for the core to judge
        }
    }
}
