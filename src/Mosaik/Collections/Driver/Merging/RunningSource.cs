using Mosaik.Groups;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver.Merging;

/// <summary>A handle of the collection that a collection with a quorum was before, which the application never sees.</summary>
internal sealed class RunningSource(CollectionHandleContext handle) : IRunningSource
{
    public bool IsMerging => handle.Instance.Merger.IsMerging;

    // A merge starts before the status that follows its rollback is published, so the status is read first.
    public (LogCursor End, PeerId Leader)? SettledPosition =>
        handle.Instance.Group.When.Status.Current is { IsOnline: true, Leader: { } leader } status && !IsMerging ? (status.LogPosition, leader) : null;

    public ValueTask DisposeAsync() => handle.Instance.Services.ReleaseAsync(handle.Instance);
}
