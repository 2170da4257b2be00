using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// Lets a topic's membership and broadcast layers request actions (effects) from the gossip driver. All topics append to the same list.
/// </summary>
internal sealed class TopicEffects(TopicId topic, List<GossipEffect> effects)
{
    public void Send(PeerId peer, GossipMessage message) => effects.Add(new GossipEffect.Send(peer, topic, message));

    public void Emit(GossipEvent item) => effects.Add(new GossipEffect.Emit(topic, item));

    public void Schedule(TimeSpan delay, GossipTimer timer) => effects.Add(new GossipEffect.Schedule(delay, topic, timer));

    public void DisconnectPeer(PeerId peer) => effects.Add(new GossipEffect.DisconnectPeer(peer));

    public void RecordPeerData(PeerId peer, PeerData data) => effects.Add(new GossipEffect.RecordPeerData(peer, data));

    public void ReportRejection(PeerId sender, GossipFault reason) => effects.Add(new GossipEffect.ReportRejection(sender, reason));
}
