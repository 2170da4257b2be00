using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>A request to become neighbors, or the reply that accepts it.</summary>
/// <param name="Priority">Determines whether the request may be refused.</param>
/// <param name="Data">The sender's encoded addresses.</param>
internal sealed record NeighborMessage(NeighborPriority Priority, PeerData? Data) : GossipMessage
{
    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.Neighbor;

    private protected override void WriteBody(ref PostcardWriter writer)
    {
        writer.WriteVariant((uint)Priority);
        GossipPeerInfo.WriteData(ref writer, Data);
    }
}
