using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>How members that are behind catch up: log replay, or snapshots.</summary>
internal interface ISyncScheme
{
    /// <summary>Whether the log is never pruned, so that it can be compared and replayed from its start.</summary>
    bool KeepsHistory { get; }

    /// <summary>Whether slices of received messages are kept; otherwise their memory is used again.</summary>
    bool KeepsMessages => true;

    /// <summary>How the state is kept on a disk; null where the history is.</summary>
    ISnapshotStore? State => null;

    /// <summary>The part every member has, in every role.</summary>
    ISyncProvider CreateProvider(ISyncHost host);

    /// <summary>
    /// The part of a member whose log does not contain what precedes the leader's entries; lives until it is complete,
    /// or term, role, leader or the leader's bond change.
    /// </summary>
    ISyncCatchUp CreateCatchUp(ISyncHost host, BondView leader, in AppendEntries first);
}

/// <summary>What became of a message.</summary>
internal enum SyncReception
{
    /// <summary>It was dealt with.</summary>
    Handled,

    /// <summary>It is for the other part.</summary>
    NotMine,

    /// <summary>Nobody can read it; the bond is closed.</summary>
    Malformed,
}
