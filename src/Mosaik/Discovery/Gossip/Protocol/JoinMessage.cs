using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>The first message of a node that wants to join a topic.</summary>
/// <param name="Data">The sender's encoded addresses.</param>
internal sealed record JoinMessage(PeerData? Data) : GossipMessage
{
    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.Join;

    private protected override void WriteBody(ref PostcardWriter writer) => GossipPeerInfo.WriteData(ref writer, Data);
}
