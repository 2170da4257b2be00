using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>
/// The HyParView Shuffle message, which carries a sample of known peers along a random walk. The last node of the walk replies with an
/// equally large sample of its own peers.
/// </summary>
/// <param name="Origin">The node that started the shuffle.</param>
/// <param name="Nodes">The sample. Decoding keeps at most 32 peers.</param>
/// <param name="Ttl">Hops left.</param>
internal sealed record ShuffleMessage(PeerId Origin, IReadOnlyList<GossipPeerInfo> Nodes, ushort Ttl) : GossipMessage
{
    /// <inheritdoc/>
    public override GossipMessageKind Kind => GossipMessageKind.Shuffle;

    private protected override void WriteBody(ref PostcardWriter writer)
    {
        writer.WriteRaw(Origin.AsSpan());
        GossipPeerInfo.WriteList(ref writer, Nodes);
        writer.WriteUInt16(Ttl);
    }
}
