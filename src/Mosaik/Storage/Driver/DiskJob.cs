namespace Mosaik.Storage.Driver;

/// <summary>Work that blocks on the disk, and therefore runs on a thread of <see cref="DiskWorkers"/>.</summary>
internal sealed class DiskJob(Action body)
{
    /// <summary>Whether the job opens or creates a group's directory. Only a few such jobs run concurrently.</summary>
    public bool OpensGroup { get; init; }

    public Exception? Error { get; private set; }

    /// <summary>Set by the group's event loop after <see cref="Run()"/> has returned.</summary>
    public bool IsDone { get; set; }

    /// <summary>Runs the work, and stores its exception in <see cref="Error"/>.</summary>
    public void Run() => Run(body);

    /// <summary>Runs other work on behalf of this job, and stores the first exception in <see cref="Error"/>.</summary>
    public void Run(Action work)
    {
        try
        {
            work();
        }
        catch (Exception error)
        {
            Error ??= error;
        }
    }
}
