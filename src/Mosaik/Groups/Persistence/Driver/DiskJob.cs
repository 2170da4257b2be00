namespace Mosaik.Groups.Persistence.Driver;

/// <summary>Work that blocks on the disk, and therefore runs on a thread of <see cref="DiskWorkers"/>.</summary>
internal sealed class DiskJob(Action body)
{
    /// <summary>Whether it opens or creates the directory of a group. Only a few such jobs run at once.</summary>
    public bool OpensGroup { get; init; }

    public Exception? Error { get; private set; }

    /// <summary>Set on the group's loop after <see cref="Run"/> has returned.</summary>
    public bool IsDone { get; set; }

    /// <summary>Runs the work, and stores its exception in <see cref="Error"/>.</summary>
    public void Run()
    {
        try
        {
            body();
        }
        catch (Exception error)
        {
            Error = error;
        }
    }
}
