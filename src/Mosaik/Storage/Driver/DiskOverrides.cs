using Mosaik.FileSystem;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>Lets tests and the simulation replace the operating system's disk and the journal's limits.</summary>
internal sealed record DiskOverrides
{
    /// <summary>The disk to use instead of the data directory.</summary>
    public IDisk? Disk { get; init; }

    /// <summary>The disk to use instead of the parent of the machine directories. The nodes of one simulated machine share it.</summary>
    public IDisk? MachineRoot { get; init; }

    public JournalLimits Limits { get; init; } = new();

    /// <summary>A simulated delay that is awaited before each job.</summary>
    public Func<Task>? Latency { get; init; }
}
