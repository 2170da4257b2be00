using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A wire protocol with which lagging members catch up: log replay, or snapshot transfer.</summary>
internal interface ISyncScheme
{
    /// <summary>Whether the log is never compacted, so that it can be compared and replayed from its start.</summary>
    bool RetainsFullLog => SnapshotStore is null;

    /// <summary>
    /// Whether the group keeps slices of received catch-up messages and of AppendEntries messages with large entries. If false, it copies
    /// what it needs, so the message buffers can be reused.
    /// </summary>
    bool RetainsMessages => true;

    /// <summary>Saves and restores the snapshots on disk, or null if the disk stores the whole log.</summary>
    ISnapshotStore? SnapshotStore => null;

    SyncProvider CreateProvider(ISyncHost host);

    /// <summary>Starts a catch-up, because the local log lacks the entry that precedes the leader's message.</summary>
    CatchUp CreateCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first);
}

/// <summary>The outcome of passing a message to a <see cref="SyncProvider"/>.</summary>
internal enum SyncMessageResult
{
    Handled,

    /// <summary>The message is a response, which belongs to the <see cref="CatchUp"/>.</summary>
    ForCatchUp,

    /// <summary>The message is a protocol violation, so the connection is closed.</summary>
    Malformed,
}
