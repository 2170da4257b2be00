using Mosaik.Postcard;

namespace Mosaik.Discovery.Gossip.Protocol;

/// <summary>A message between two nodes about one topic. Immutable.</summary>
internal abstract record GossipMessage
{
    public abstract GossipMessageKind Kind { get; }

    /// <summary>Whether the message belongs to the broadcast layer (PlumTree) rather than the membership layer (HyParView).</summary>
    public bool IsBroadcastLayer => (int)Kind >= 0x0100;

    /// <summary>Writes the layer tag, the message tag and the body.</summary>
    public void Write(ref PostcardWriter writer)
    {
        writer.WriteVariant((uint)Kind >> 8);
        writer.WriteVariant((uint)Kind & 0xff);
        WriteBody(ref writer);
    }

    private protected abstract void WriteBody(ref PostcardWriter writer);
}
