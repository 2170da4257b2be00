using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>"Be my neighbor", and the answer to it.</summary>
/// <param name="Priority">Whether it may be refused.</param>
/// <param name="Data">The sender's own.</param>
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
