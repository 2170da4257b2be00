using Mosaik.Groups.Driver.Reporting;

namespace Mosaik.Groups.Driver.Migrating;

/// <summary>This node's handle to the old group of a migration.</summary>
internal interface IMigrationSource : IAsyncDisposable
{
    GroupDriver Driver { get; }

    GroupReadiness Readiness { get; }

    /// <summary>
    /// Captures the applied state, on the source's event loop. The result converts that state on any thread, and returns it as a snapshot of
    /// a group with the <paramref name="target"/> options.
    /// </summary>
    Func<List<ReadOnlyMemory<byte>>> Capture(GroupOptions target);
}
