using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>Propagates a join request along a random walk.</summary>
/// <param name="Peer">The joining node.</param>
/// <param name="Ttl">Hops left.</param>
internal sealed record ForwardJoinMessage(GossipPeerInfo Peer, ushort Ttl) : GossipMessage
{
    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.ForwardJoin;

    private protected override void WriteBody(ref PostcardWriter writer)
    {
        Peer.Write(ref writer);
        writer.WriteUInt16(Ttl);
    }
}
