using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Carries peers for the receiver's passive view. It is sent in reply to a shuffle, or to a neighbor that is being dropped.</summary>
/// <param name="Nodes">The peers. Decoding keeps at most 32.</param>
internal sealed record ShuffleReplyMessage(IReadOnlyList<GossipPeerInfo> Nodes) : GossipMessage
{
    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.ShuffleReply;

    private protected override void WriteBody(ref PostcardWriter writer) => GossipPeerInfo.WriteList(ref writer, Nodes);
}
