using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>The state sync of collections, which sends snapshots to lagging members.</summary>
internal sealed class CollectionSync(UniqueId signature, Replica replica, SnapshotSyncOptions options) : ISyncSchemeSource
{
    /// <inheritdoc/>
    public UniqueId Signature => signature;

    /// <inheritdoc/>
    public ISyncScheme CreateScheme() => new SnapshotScheme(replica, options);
}
