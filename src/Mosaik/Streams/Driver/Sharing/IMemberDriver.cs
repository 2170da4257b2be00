using Mosaik.Primitives;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>The non-generic view of this node's member of a shared subscription, for the status and for shutdown.</summary>
internal interface IMemberDriver
{
    /// <summary>The stream's id, before a format changes it.</summary>
    StreamId Stream { get; }

    /// <summary>The name of the shared subscription.</summary>
    string Name { get; }

    /// <summary>The producers that cannot serve this member, ordered by id, each with a sentence that says why and what to do.</summary>
    IReadOnlyList<(PeerId Producer, string Problem)> RefusingProducers { get; }

    /// <summary>Whether no message runs or waits on this member.</summary>
    bool IsIdle { get; }

    /// <summary>Stops the member, and completes when its links are closed. A handler that ignores its cancellation may still run.</summary>
    Task LeaveAsync();
}
