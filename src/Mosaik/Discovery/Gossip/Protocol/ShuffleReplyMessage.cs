using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// The HyParView ShuffleReply message, which carries peers for the receiver's passive view (its standby peers). It is sent in reply to a
/// shuffle, and also to a neighbor that is being dropped.
/// </summary>
/// <param name="Nodes">The peers. Decoding keeps at most 32.</param>
internal sealed record ShuffleReplyMessage(IReadOnlyList<GossipPeerInfo> Nodes) : GossipMessage
{
    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.ShuffleReply;

    private protected override void WriteBody(ref PostcardWriter writer) => GossipPeerInfo.WriteList(ref writer, Nodes);
}
