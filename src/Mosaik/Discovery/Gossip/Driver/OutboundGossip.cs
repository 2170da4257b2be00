using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>An encoded message queued for a peer.</summary>
/// <param name="Topic">The topic, which selects the stream.</param>
/// <param name="Kind">The message type.</param>
/// <param name="Frame">The length prefix and payload. All recipients share the array, so it must not be modified.</param>
internal sealed record OutboundGossip(TopicId Topic, GossipMessageKind Kind, byte[] Frame)
{
    /// <summary>True for broadcast messages. The broadcast layer recovers from loss, but the membership layer does not.</summary>
    public bool IsDroppable => (int)Kind >= (int)GossipMessageKind.Gossip; // the broadcast kinds start at Gossip
}
