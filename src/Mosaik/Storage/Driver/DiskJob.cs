using Mosaik.Groups.Driver.Ports;

namespace Mosaik.Storage.Driver;

/// <summary>Work that blocks on the disk, and therefore runs on a thread of <see cref="DiskWorkers"/>.</summary>
internal sealed class DiskJob(Action body)
{
    /// <summary>Whether the job opens or creates a group's directory. Only a few such jobs run concurrently.</summary>
    public bool OpensGroup { get; init; }

    /// <summary>The lock that must still be valid before the job touches a file; null outside the machine directory.</summary>
    public IDirectoryLock? RequiredLock { get; set; }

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
            RequiredLock?.Verify();
            work();
        }
        catch (Exception error)
        {
            Error ??= error;
        }
    }
}
