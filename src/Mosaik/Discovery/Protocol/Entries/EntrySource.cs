using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>The origin of entries that are offered to the catalog.</summary>
/// <param name="TriggersSync">Whether a new or updated peer becomes a candidate for a sync.</param>
/// <param name="SyncingPeer">The initiator of an inbound sync, which then needs no outbound sync.</param>
/// <param name="SyncId">The id of the outbound sync that returned the entries.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntrySource(bool TriggersSync, PeerId? SyncingPeer, long? SyncId)
{
    /// <summary>Whether the entries come from a peer's catalog snapshot.</summary>
    public bool IsSync => SyncId is not null || SyncingPeer is not null;

    /// <summary>The application or another subsystem. These entries trigger no sync.</summary>
    public static EntrySource Feed => default;

    /// <summary>The response to an outbound sync.</summary>
    public static EntrySource OutboundSync(long syncId) => new(TriggersSync: true, null, syncId);

    /// <summary>An announcement.</summary>
    public static EntrySource Gossip => new(TriggersSync: true, null, null);

    /// <summary>A sync that a peer has opened.</summary>
    public static EntrySource InboundSync(PeerId peer) => new(TriggersSync: true, peer, null);
}
