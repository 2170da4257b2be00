using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>A conversion source that runs as the group without a quorum that it was, so that it merges with its peers. Thread-safe.</summary>
internal interface IRunningSource : IAsyncDisposable
{
    /// <summary>Whether the member holds changes that are in no log, and that would be lost if it stopped.</summary>
    bool IsMerging { get; }

    /// <summary>The member's last entry and its leader, or null while it is offline or merging.</summary>
    (LogCursor End, PeerId Leader)? SettledPosition { get; }
}
