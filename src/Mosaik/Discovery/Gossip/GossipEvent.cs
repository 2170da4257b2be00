using Mosaik.Discovery.Gossip.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip;

/// <summary>An event delivered to the subscribers of a topic.</summary>
internal abstract record GossipEvent
{
    private GossipEvent()
    {
    }

    /// <summary>A peer became a direct neighbor.</summary>
    /// <param name="Peer">The new neighbor.</param>
    public sealed record NeighborUp(PeerId Peer) : GossipEvent;

    /// <summary>A peer is no longer a direct neighbor.</summary>
    /// <param name="Peer">The former neighbor.</param>
    public sealed record NeighborDown(PeerId Peer) : GossipEvent;

    /// <summary>A broadcast from another node was received.</summary>
    /// <param name="Content">The bytes; the receiver may keep them.</param>
    /// <param name="Scope">The scope as received, including the hop count.</param>
    /// <param name="DeliveredFrom">The neighbor that delivered the message, which is not necessarily its author.</param>
    public sealed record Received(ReadOnlyMemory<byte> Content, GossipScope Scope, PeerId DeliveredFrom) : GossipEvent;

    /// <summary>The subscriber fell behind, so its oldest events were dropped. The subscription remains active.</summary>
    /// <param name="Count">The number of events dropped since the previous lag event.</param>
    public sealed record Lagged(long Count) : GossipEvent;
}
