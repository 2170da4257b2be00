using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Syncing;

/// <summary>A sync to run or to join.</summary>
/// <param name="SyncId">The id of the sync.</param>
/// <param name="Peer">The peer to sync with.</param>
/// <param name="IsNew">True to run it, false to join it.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct SyncStart(long SyncId, PeerId Peer, bool IsNew);

/// <summary>How a sync ended.</summary>
internal enum SyncOutcome
{
    /// <summary>Both catalogs are merged.</summary>
    Succeeded,

    /// <summary>The peer was reached, but the exchange was deferred because enough other nodes sync with it.</summary>
    Deferred,

    /// <summary>The sync failed and can be retried.</summary>
    Failed,

    /// <summary>The peer belongs to another network.</summary>
    DifferentNetwork,
}
