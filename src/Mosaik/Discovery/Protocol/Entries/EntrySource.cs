using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>Describes how peer entries reached this node's catalog.</summary>
/// <param name="TriggersSync">Whether to consider a catalog sync with each new or updated peer.</param>
/// <param name="InboundSyncPeer">
/// The peer that sent the entries in an inbound sync, if any. This node does not need to start its own sync with that peer.
/// </param>
/// <param name="OutboundSyncId">The id of the outbound sync that returned the entries.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntrySource(bool TriggersSync, PeerId? InboundSyncPeer, long? OutboundSyncId)
{
    /// <summary>How far the clock of the entries' author is known to be behind, in milliseconds. Null unless a ping has just measured it.</summary>
    public long? ClockLagMs { get; init; }

    /// <summary>Whether the entries come from a peer's catalog snapshot.</summary>
    public bool IsSync => OutboundSyncId is not null || InboundSyncPeer is not null;

    /// <summary>The entries were supplied by the application or another subsystem. They do not trigger syncs.</summary>
    public static EntrySource Application => default;

    /// <summary>The entries arrived in a sync that this node started.</summary>
    public static EntrySource FromOutboundSync(long syncId) => new(TriggersSync: true, null, syncId);

    /// <summary>The entries arrived in gossip announcements.</summary>
    public static EntrySource Gossip => new(TriggersSync: true, null, null);

    /// <summary>The entry answered a ping that measured its author's clock.</summary>
    public static EntrySource FromClockCheck(long lagMs) => new(TriggersSync: true, null, null) { ClockLagMs = lagMs };

    /// <summary>The entries arrived in a sync that <paramref name="peer"/> started.</summary>
    public static EntrySource FromInboundSync(PeerId peer) => new(TriggersSync: true, peer, null);
}
