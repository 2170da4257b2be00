using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>Snapshot transfer for collections: a lagging member fetches ranges of items from all members in parallel.</summary>
internal sealed class SnapshotScheme(Replica replica, SnapshotSyncOptions options) : ISyncScheme
{
    public ISnapshotStore SnapshotStore { get; } = new ItemSnapshotStore(replica);

    /// <summary>Always false. Items are copied out of received messages, so that one item does not keep a whole message in memory.</summary>
    public bool RetainsMessages => false;

    public SyncProvider CreateProvider(ISyncHost host) => new SnapshotProvider(host, replica, options);

    /// <summary>Starts fetching a snapshot, because the local log lacks the entry before the leader's message <paramref name="first"/>.</summary>
    public CatchUp CreateCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first) =>
        new SnapshotCatchUp(host, replica, options, leader, first);
}
