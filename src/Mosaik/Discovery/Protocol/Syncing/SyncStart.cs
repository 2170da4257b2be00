using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>Identifies a catalog sync that the caller must either start or wait for.</summary>
/// <param name="SyncId">The id of the sync.</param>
/// <param name="Peer">The peer to sync with.</param>
/// <param name="IsNew">True if the caller must start the sync. False if the sync is already running and the caller shares its result.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SyncStart(long SyncId, PeerId Peer, bool IsNew);

/// <summary>How a sync ended.</summary>
internal enum SyncOutcome
{
    /// <summary>Both catalogs are merged.</summary>
    Succeeded,

    /// <summary>
    /// The peer was reached, but the exchange was postponed to avoid overloading the peer while many other nodes sync with it.
    /// </summary>
    Deferred,

    /// <summary>The sync failed and can be retried.</summary>
    Failed,

    /// <summary>The peer belongs to another network.</summary>
    DifferentNetwork,
}
