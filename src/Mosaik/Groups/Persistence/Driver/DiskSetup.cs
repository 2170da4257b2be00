using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Storage;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>For tests and the simulation: another disk than the operating system's, or other limits.</summary>
internal sealed record DiskSetup
{
    /// <summary>Takes the place of the data directory.</summary>
    public IDisk? Disk { get; init; }

    public JournalLimits Limits { get; init; } = new();

    /// <summary>How long the disk takes for a job.</summary>
    public Func<Task>? Latency { get; init; }
}
