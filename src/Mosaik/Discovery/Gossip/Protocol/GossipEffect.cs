using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>An action that the gossip state machine (the core) asks its I/O driver to perform. Effects must be performed in order.</summary>
internal abstract record GossipEffect
{
    private GossipEffect()
    {
    }

    /// <summary>Send a message; connect first if there is no connection.</summary>
    public sealed record Send(PeerId Peer, TopicId Topic, GossipMessage Message) : GossipEffect;

    /// <summary>Deliver an event to the topic's subscribers.</summary>
    public sealed record Emit(TopicId Topic, GossipEvent Event) : GossipEffect;

    /// <summary>Pass the timer back to the core after a delay.</summary>
    public sealed record Schedule(TimeSpan Delay, TopicId Topic, GossipTimer Timer) : GossipEffect;

    /// <summary>Release the peer's connections once the queued messages are sent.</summary>
    public sealed record DisconnectPeer(PeerId Peer) : GossipEffect;

    /// <summary>Record a peer's addresses. They were reported either by the peer itself or by another node.</summary>
    public sealed record RecordPeerData(PeerId Peer, PeerData Data) : GossipEffect;

    /// <summary>Record in the metrics that the core rejected an input.</summary>
    /// <param name="From">The sender.</param>
    /// <param name="Reason">The reason for the rejection.</param>
    public sealed record ReportRejection(PeerId From, GossipFault Reason) : GossipEffect;
}
