using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Configures a collection's group to bring lagging members up to date with snapshots. The signature is a fingerprint of the snapshot
/// settings, on which all members must agree.
/// </summary>
internal sealed class CollectionSync(UniqueId signature, Replica replica, SnapshotSyncOptions options) : ISyncSchemeSource
{
    public UniqueId Signature => signature;

    public ISyncScheme CreateScheme() => new SnapshotScheme(replica, options);
}
