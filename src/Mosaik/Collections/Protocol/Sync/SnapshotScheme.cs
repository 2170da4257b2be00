using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>
/// Members that are behind get the state itself. So nobody needs old entries: the log keeps the last committed one and
/// what is not committed yet.
/// </summary>
internal sealed class SnapshotScheme(Replica replica, SnapshotSyncOptions options) : ISyncScheme
{
    /// <inheritdoc/>
    public bool KeepsHistory => false;

    /// <inheritdoc/>
    public ISnapshotStore State { get; } = new ItemSnapshotStore(replica);

    /// <summary>Items are copied out of them: one must not hold on to all that came with it.</summary>
    public bool KeepsMessages => false;

    /// <inheritdoc/>
    public ISyncProvider CreateProvider(ISyncHost host) => new SnapshotProvider(host, replica, options);

    /// <inheritdoc/>
    public ISyncCatchUp CreateCatchUp(ISyncHost host, BondView leader, in AppendEntries first) =>
        new SnapshotCatchUp(host, replica, options, leader, first);
}
